// A round trip by a client that is generated from the API's description.
package main

import (
	"bytes"
	"context"
	"log"
	"os"

	"generated/api"
)

func main() {
	c, err := api.NewClientWithResponses(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	ctx, bucket, key, value := context.Background(), "default", "from go/ü", []byte{0, 255, '\n', '\r', 0}
	put, err := c.PutKeyWithBodyWithResponse(ctx, bucket, key, nil, "application/octet-stream", bytes.NewReader(value))
	if err != nil || put.StatusCode() != 204 {
		log.Fatal(put, err)
	}
	got, err := c.GetKeyWithResponse(ctx, bucket, key, nil)
	if err != nil || !bytes.Equal(got.Body, value) {
		log.Fatal(got, err)
	}
	seen := got.HTTPResponse.Header.Get("Quorate-Context")
	gone, err := c.DeleteKeyWithResponse(ctx, bucket, key, &api.DeleteKeyParams{QuorateContext: &seen})
	if err != nil || gone.StatusCode() != 204 {
		log.Fatal(gone, err)
	}
	none, err := c.GetKeyWithResponse(ctx, bucket, key, nil)
	if err != nil || none.ApplicationproblemJSON404 == nil || none.ApplicationproblemJSON404.Code != "key_not_found" {
		log.Fatal(none, err)
	}
}
