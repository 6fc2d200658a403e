// Package pictures generates docs/ring.svg and docs/request-path.svg from a real ring state.
// Its test fails if they are out of date. To regenerate them:
//
//	go test ./internal/pictures -rewrite
package pictures
