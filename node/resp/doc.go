// Package resp is a node's front end for Redis clients. It speaks RESP2 and RESP3, and turns Redis' string
// commands into the same requests that HTTP and frames make. docs/REDIS.md lists the commands and errors.
//
// Each connection has one goroutine, which reads a command, carries it out and writes the reply before it
// starts the next. Pipelined commands therefore take effect in order. Only the keys of one command are served
// in parallel. The accept loop is the only other goroutine.
package resp
