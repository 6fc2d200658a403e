// Package leaktest fails tests that leave goroutines running.
//
// It is goleak with a longer wait. goleak gives up after half a second, but memberlist's last
// probe, goleveldb's pool and net/http's connections end by timers of up to two seconds.
package leaktest

import (
	"fmt"
	"os"
	"testing"
	"time"

	"go.uber.org/goleak"
)

const timeout = 15 * time.Second

// goleveldb keeps this goroutine for a second after every Close: too long to wait in each test.
var poolDrain = goleak.IgnoreAnyFunction("github.com/syndtr/goleveldb/leveldb.(*DB).mpoolDrain")

func find(options ...goleak.Option) error {
	for began := time.Now(); ; {
		if err := goleak.Find(append(options, poolDrain)...); err == nil || time.Since(began) > timeout {
			return err
		}
	}
}

// Check fails t if a goroutine that starts after this call outlives t and its later cleanups.
func Check(t testing.TB) {
	running := goleak.IgnoreCurrent()
	t.Cleanup(func() {
		if err := find(running); err != nil {
			t.Error(err)
		}
	})
}

// Exit ends TestMain with the code of testing.M.Run, or with 1 if goroutines are left.
func Exit(code int) {
	if code == 0 {
		if err := find(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = 1
		}
	}
	os.Exit(code)
}
