// Package protocol is quorate's public contract: what clients and nodes say to each other, whichever port they use.
// It imports nothing of the server.
package protocol
