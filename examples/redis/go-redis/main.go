// Command visits uses go-redis. Arguments: a name for the keys, and the port. See ../run.sh, which also fetches go-redis.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

func check(what string, holds bool) {
	if !holds {
		log.Fatal("wrong: ", what)
	}
}

func main() {
	ctx, name := context.Background(), os.Args[1]
	r := redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + os.Args[2]})
	check("a free lock is taken", r.SetNX(ctx, name+":lock", "me", 10*time.Minute).Val())
	check("a held lock is not", !r.SetNX(ctx, name+":lock", "other", 10*time.Minute).Val())
	r.Set(ctx, name+":session", "ada", 10*time.Minute)

	var counted, unknown, total int
	for i, after := 0, int64(0); after < 64; i++ {
		switch err := r.Incr(ctx, fmt.Sprint(name, ":page:", i%16)).Err(); {
		case err == nil:
			counted++
		case strings.HasPrefix(err.Error(), "UNKNOWN"):
			unknown++
		case !strings.HasPrefix(err.Error(), "UNAVAILABLE"):
			log.Fatal(err)
		}
		after += r.Exists(ctx, "killed").Val()
		time.Sleep(10 * time.Millisecond)
	}

	for pages := r.Scan(ctx, 0, name+":page:*", 5).Iterator(); pages.Next(ctx); {
		n, err := r.Get(ctx, pages.Val()).Int()
		check("a page", err == nil)
		total += n
	}
	check(fmt.Sprint(total, " visits"), counted <= total && total <= counted+unknown)
	check("the session", r.Get(ctx, name+":session").Val() == "ada" && r.TTL(ctx, name+":session").Val() > 0)
	check("the lock is released", r.Do(ctx, "delex", name+":lock", "ifeq", "me").Val() == int64(1))
	fmt.Printf("%d visits acknowledged, %d unknown, %d stored\n", counted, unknown, total)
}
