// Package api holds the rules that both front ends share: which requests are valid, what their parameters
// mean, the error table, and what a client sees of a reply. The HTTP and frames front ends only parse and
// format.
package api
