// Package console holds the web console: static files, embedded in the binary. The page is plain ES modules
// and SVG without a build step, and gets all its data from the public HTTP API. web/app.js is its entry
// point, and the module browsertest has its tests.
package console

import (
	"embed"
	"net/http"
	"path"
	"strconv"
	"strings"
)

//go:embed web
var files embed.FS

// policy lets the page load and call only its own origin. Trusted Types make the browser refuse every
// assignment of markup, so no key or value can become part of the page.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// types replaces package mime, which consults the machine's own tables.
var types = map[string]string{
	".html": "text/html; charset=utf-8",
	".css":  "text/css; charset=utf-8",
	".js":   "text/javascript; charset=utf-8",
	".svg":  "image/svg+xml",
}

// Serve answers a request for /console or a file below it. It returns false, and writes nothing, if there
// is no such file.
func Serve(w http.ResponseWriter, r *http.Request) bool {
	name := strings.TrimPrefix(r.URL.Path, "/console")
	if name == "" || name == "/" {
		name = "/index.html"
	}
	body, err := files.ReadFile("web" + name) // rejects ".."
	if err != nil {
		return false
	}
	h := w.Header()
	h.Set("Content-Type", types[path.Ext(name)])
	h.Set("Content-Length", strconv.Itoa(len(body)))
	h.Set("Content-Security-Policy", policy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cache-Control", "no-cache") // an upgrade must not mix old and new files
	_, _ = w.Write(body)               // a disconnected client is not an error
	return true
}
