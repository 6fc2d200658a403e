// Package guide has no code of its own. Its tests run the examples in docs/HTTP.md against a real node.
//
// Those in other languages than Go need sh, curl, jq, python3 and node:
//
//	go test -tags languages ./examples/...
package guide
