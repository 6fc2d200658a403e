package client_test

import (
	"fmt"
	"log"

	"github.com/quoratedb/quorate/client"
)

func ExampleWatchOptions() {
	c := connect()
	defer c.Close()
	b := strongBucket(c)

	must(b.Put(ctx, "flag:dark-mode", []byte("on")))
	flags := map[string]string{}
	for e, err := range b.Watch(ctx, client.WatchOptions{Prefix: "flag:", Initial: true}) {
		if err != nil {
			log.Fatal(err)
		}
		if e.Kind == client.EventPut {
			flags[e.Key] = string(e.Data)
		}
		if e.Kind == client.EventSynced { // a service would go on, and keep the map current
			break
		}
	}
	fmt.Println(flags)
	// Output: map[flag:dark-mode:on]
}

func ExampleEvent() {
	c := connect()
	defer c.Close()
	b := strongBucket(c)

	// next returns the first event of a kind after a cursor.
	next := func(kind client.EventKind, cursor string) client.Event {
		for e, err := range b.Watch(ctx, client.WatchOptions{Prefix: "job:", Cursor: cursor}) {
			if must(e, err).Kind == kind {
				return e
			}
		}
		panic("a watch ends only with an error")
	}
	cursor := next(client.EventSynced, "").Cursor
	must(b.Put(ctx, "job:7", []byte("queued"))) // while nobody watches
	e := next(client.EventPut, cursor)
	fmt.Println(e.Key, string(e.Data))
	// Output: job:7 queued
}

func ExampleEventKind() {
	c := connect()
	defer c.Close()
	b := strongBucket(c)

	for e, err := range b.Watch(ctx, client.WatchOptions{Prefix: "room:"}) {
		switch must(e, err).Kind {
		case client.EventSynced:
			must(b.Put(ctx, "room:12", []byte("taken")))
			must(b.Delete(ctx, "room:12"))
		case client.EventPut:
			fmt.Println(e.Kind, e.Key)
		case client.EventDelete:
			fmt.Println(e.Kind, e.Key)
			return
		}
	}
	// Output:
	// put room:12
	// delete room:12
}
