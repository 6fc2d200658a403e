package node

import "golang.org/x/sys/unix"

const bootClock = unix.CLOCK_MONOTONIC // on macOS this clock keeps running during sleep
