package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"slices"
	"time"

	"github.com/quoratedb/quorate/client"
)

func ExampleClient() {
	c, err := client.New(client.Config{Endpoints: endpoints()}) // such as "http://127.0.0.1:7400"
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	// Optional: wait until the cluster responds.
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	fmt.Println("ready:", c.Ready(ctx) == nil)
	// Output: ready: true
}

func ExampleConfig() {
	// Behind a load balancer, send every request to one address and let the nodes forward it.
	c := must(client.New(client.Config{Endpoints: endpoints()[:1], NoOwnerRouting: true, Timeout: time.Minute}))
	defer c.Close()
	fmt.Println("served by", must(c.Bucket("default").Put(ctx, "via", []byte("balancer"))).Node)
	// Output: served by n1
}

func ExampleTransport() {
	// The nodes run with --frames. Calls and results are the same as over HTTP.
	c := must(client.New(client.Config{Endpoints: endpoints(), Transport: client.Frames, Timeout: time.Minute}))
	defer c.Close()
	must(c.Ring(ctx)) // calls use HTTP until the client knows the frames addresses

	b := c.Bucket("default")
	must(b.Put(ctx, "protocol", []byte("frames")))
	fmt.Printf("%s\n", must(b.Get(ctx, "protocol")).Data)
	// Output: frames
}

func ExampleBuckets() {
	c := connect()
	defer c.Close()

	must(c.Buckets().Create(ctx, client.BucketConfig{Name: "scratch"}))
	for _, mode := range []string{"eventual", "strong"} {
		_, err := c.Buckets().Create(ctx, client.BucketConfig{Name: "scratch", Mode: mode})
		fmt.Printf("again as %s, conflict: %v\n", mode, errors.Is(err, client.ErrConflict))
	}
	if err := c.Buckets().Delete(ctx, "scratch"); err != nil {
		log.Fatal(err)
	}
	// Output:
	// again as eventual, conflict: false
	// again as strong, conflict: true
}

func ExampleBucketConfig() {
	c := connect()
	defer c.Close()

	cfg := must(c.Buckets().Create(ctx, client.BucketConfig{Name: "cache", Conflict: "lww", N: 2, TTL: time.Hour}))
	fmt.Println(cfg.Mode, cfg.Conflict, cfg.N, cfg.TTL)
	// Output: eventual lww 2 1h0m0s
}

func ExampleBucketChange() {
	c := connect()
	defer c.Close()

	must(c.Buckets().Create(ctx, client.BucketConfig{Name: "events", TTL: time.Hour}))
	w := 3
	cfg := must(c.Buckets().Update(ctx, "events", client.BucketChange{W: &w}))
	fmt.Println(cfg.W, cfg.TTL) // the TTL is unchanged
	// Output: 3 1h0m0s
}

func ExampleClusterStatus() {
	c := connect()
	defer c.Close()

	s := must(c.Cluster(ctx))
	fmt.Printf("%d nodes, %d of %d partitions lost\n", len(s.Nodes), s.Partitions.Lost, s.Partitions.Total)
	// Output: 3 nodes, 0 of 16 partitions lost
}

func ExampleRing() {
	c := connect()
	defer c.Close()

	r := must(c.Ring(ctx))
	fmt.Printf("%d partitions with %d replicas on %d nodes\n", len(r.Partitions), r.Replicas, len(r.Nodes))
	// Output: 16 partitions with 3 replicas on 3 nodes
}

func ExampleRingNode() {
	c := connect()
	defer c.Close()

	frames := map[string]bool{}
	for _, n := range must(c.Ring(ctx)).Nodes {
		frames[n.Name] = n.Frames != ""
	}
	fmt.Println("frames enabled:", frames)
	// Output: frames enabled: map[n1:true n2:true n3:true]
}

func ExampleRingPartition() {
	c := connect()
	defer c.Close()

	owned := map[string]int{}
	for _, p := range must(c.Ring(ctx)).Partitions {
		for _, node := range p.Replicas {
			owned[node]++
		}
	}
	fmt.Println("partitions per node:", owned)
	// Output: partitions per node: map[n1:16 n2:16 n3:16]
}

func ExampleLocation() {
	c := connect()
	defer c.Close()
	b := c.Bucket("default")

	l := must(b.Locate(ctx, "any key"))
	slices.Sort(l.Replicas)
	fmt.Println("owners:", l.Replicas, "fallbacks:", l.Fallbacks)
	// Output: owners: [n1 n2 n3] fallbacks: []
}

func ExampleInspection() {
	c := connect()
	defer c.Close()
	b := c.Bucket("default")

	must(b.Put(ctx, "audit", []byte("ok"), client.All()))
	for _, r := range must(b.Inspect(ctx, "audit")).Replicas {
		fmt.Println(r.Role, r.State)
	}
	// Output:
	// owner present
	// owner present
	// owner present
}

func ExampleStats() {
	c := connect()
	defer c.Close()
	b := c.Bucket("default")

	before := c.Stats()
	must(b.Put(ctx, "counted", nil))
	must(b.Get(ctx, "counted"))
	fmt.Println("calls:", c.Stats().Calls-before.Calls)
	// Output: calls: 2
}

func ExampleNodeStats() {
	c := connect()
	defer c.Close()

	for _, n := range c.Stats().Nodes {
		fmt.Println(n.Name, "in flight:", n.InFlight)
	}
	// Output:
	// n1 in flight: 0
	// n2 in flight: 0
	// n3 in flight: 0
}
