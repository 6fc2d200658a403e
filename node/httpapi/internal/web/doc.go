// Package web is one HTTP call: its query, headers and body, its way through the gate, and its response. Handlers in
// node/httpapi and adminapi use it. It knows none of them.
//
// A call arrives through net/http or through the fast path, and takes the same steps on both:
//
//  1. The gate identifies the caller, and checks what the operation Needs as far as it can without a bucket.
//  2. The query is parsed. A parameter that the operation does not declare is refused.
//  3. The call takes an in-flight slot. An operation with a body takes it once the body has been read.
//  4. The handler runs. It responds, or returns a fault, which becomes a problem document.
//  5. The call frees its slot and its memory, and is counted and audited.
//
// Invariants:
//
//  1. A call holds no in-flight slot while it waits for its client, so slow clients cannot lock others out.
//  2. Large bodies are charged to the gate's memory as their bytes arrive, never for an announced length.
//  3. A response for one key needs neither JSON nor reflection, and on the fast path no header map.
//
// A chain of http.Handlers would be the usual design. The fast path would then need an http.Request for each call,
// and exists to avoid building one.
package web
