#!/usr/bin/env bash
# go-redis: if the first command of a pipeline gets TRYAGAIN, the commands after it are carried out twice.
#
# Expected: TRYAGAIN says that one command was not carried out, so a client repeats that command at most.
# What happens: with its default settings, go-redis sends the whole pipeline again, although it has read the successful
#   replies of the others. The caller sees no error. The same goes for LOADING, CLUSTERDOWN and MASTERDOWN.
# Why it matters here: the keys of a pipeline lie in different partitions, of which one may be unavailable, and a server
#   cannot see where a pipeline ends. So quorate's Redis port uses none of these words, even for "not applied".
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"

cat >go.mod <<'MOD'
module finding

go 1.24

require github.com/redis/go-redis/v9 v9.24.1
MOD
cat >main.go <<'GO'
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"net"

	"github.com/redis/go-redis/v9"
)

// serve refuses the first GET with word, and counts INCR.
func serve(c net.Conn, word string) {
	counter := 0
	for in := bufio.NewReader(c); ; {
		var n, size int
		if _, err := fmt.Fscanf(in, "*%d\n", &n); err != nil {
			return
		}
		args := make([]string, n)
		for i := range args {
			fmt.Fscanf(in, "$%d\n", &size)
			args[i], _ = in.ReadString('\n')
		}
		switch {
		case args[0] == "incr\r\n":
			counter++
			fmt.Fprintf(c, ":%d\r\n", counter)
		case args[0] == "get\r\n" && counter == 0:
			fmt.Fprintf(c, "-%s not now\r\n", word)
		case args[0] == "get\r\n":
			fmt.Fprint(c, "$1\r\nv\r\n")
		default:
			fmt.Fprint(c, "-ERR unknown command\r\n")
		}
	}
}

func main() {
	ctx := context.Background()
	for _, word := range []string{"TRYAGAIN", "LOADING", "CLUSTERDOWN", "MASTERDOWN", "UNAVAILABLE"} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			log.Fatal(err)
		}
		go func() {
			c, _ := l.Accept()
			serve(c, word)
		}()
		p := redis.NewClient(&redis.Options{Addr: l.Addr().String()}).Pipeline()
		p.Get(ctx, "a")
		incr := p.Incr(ctx, "b")
		_, err = p.Exec(ctx)
		fmt.Printf("%-11s to GET: one INCR returns %d; error: %v\n", word, incr.Val(), err)
		if (incr.Val() == 2) == (word == "UNAVAILABLE") {
			log.Fatal("CHANGED")
		}
	}
}
GO
go mod tidy >tidy.log 2>&1 || { cat tidy.log; exit 2; }
go run .
