// Package ring has no Go code. It holds a ring-aware client in Python, and test vectors for clients in any
// language. Its tests check the vectors against the server's code, and with the tag "languages" run the client.
package ring
