package client_test

import (
	"encoding/json"
	"fmt"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/protocol"
)

func ExampleAdmin() {
	c := connect()
	defer c.Close()

	// Can two of the three nodes be stopped together?
	nodes := must(c.Admin().Status(ctx)).Body.Nodes
	verdict := must(c.Admin().SafeToStop(ctx, nodes[0].Name, nodes[1].Name))
	fmt.Println(verdict.Body.Safe)
	// Output: false
}

func ExampleDocument() {
	c := connect()
	defer c.Close()

	doc := must(c.Admin().Bucket(ctx, "default"))
	fmt.Println(doc.Body.Mode, json.Valid(doc.JSON))
	// Output: eventual true
}

func ExampleFailover() {
	// Nothing listens at the first address.
	c := open(client.Config{
		Endpoints: []string{"http://127.0.0.1:1", endpoints()[0]},
		Failover:  &client.Failover{OnRetry: func(e *client.Error) { fmt.Println(e.Code, e.Endpoint) }},
	})
	defer c.Close()
	// Output: unreachable http://127.0.0.1:1
}

func ExampleKeyResult() {
	c := connect()
	defer c.Close()
	b := c.Bucket("default")
	must(b.Put(ctx, "bulk:1", []byte("one"), client.All()))

	for _, r := range must(b.SendMultiGet(ctx, protocol.MultiGet{Keys: []string{"bulk:1", "bulk:2"}})) {
		fmt.Printf("%d %q %v\n", r.Status, r.Value, r.Err != nil)
	}
	// Output:
	// 200 "one" false
	// 404 "" true
}
