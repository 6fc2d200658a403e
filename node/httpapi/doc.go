// Package httpapi is the syntax of a node's HTTP API. Its handlers parse a request, call the gate, and render the
// reply. openapi.yaml specifies the API, and the tests check every call against it.
//
//   - h1 reads requests from the gate's connections. It serves those for one key itself, and lends the others to net/http.
//   - internal/web is what all handlers share: credentials, query, headers, bodies, problems and streams.
//   - This package has the routes, and the handlers for keys, backups and probes.
//   - internal/adminapi has the handlers for administration.
//
// No rule about what a client may ask lives here. Those are in node/gate/validate, for all ports. Batches, listings and
// watches are run by node/batch, node/listing and node/watcher.
package httpapi
