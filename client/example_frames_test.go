package client_test

import (
	"errors"
	"fmt"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/protocol"
)

// framesAddr returns the address of a node's frames port.
func framesAddr() string {
	c := connect()
	defer c.Close()
	return must(c.Ring(ctx)).Nodes[0].Frames
}

func ExampleFramesConn() {
	// One connection to one node, without routing or retries.
	conn := must(client.DialFrames(ctx, framesAddr(), client.FramesConfig{Name: "my tool"}))
	defer conn.Close()

	request := protocol.Request{Op: protocol.OpGet, Bucket: "no-such-bucket", Key: []byte("k")}
	var reply protocol.Reply
	err := conn.Do(ctx, &request, &reply) // an error status is a reply, not a Go error
	fmt.Println(reply.Status, reply.Code, err)
	// Output: 404 bucket_not_found <nil>
}

func ExampleFramesConfig() {
	// With the id of its cluster, a tool cannot write to another one by mistake.
	_, err := client.DialFrames(ctx, framesAddr(), client.FramesConfig{Cluster: [16]byte{1}})
	refusal, _ := errors.AsType[*protocol.RefusedError](err)
	fmt.Println("another cluster:", refusal.Code == protocol.RefusedCluster)
	// Output: another cluster: true
}
