package console

import "net/http"

var origins = http.NewCrossOriginProtection()

// FromAnotherOrigin reports whether a browser says that it sends r for a page of another origin. Another
// port of the same host is another origin. An address that the user has typed is not.
//
// Browsers say so only to addresses that they trust, such as loopback and https. Replies therefore need
// the headers Cross-Origin-Resource-Policy and X-Frame-Options as well.
func FromAnotherOrigin(r *http.Request) bool {
	// The library lets every GET pass, because it guards only against changes. But a page can also run a
	// reply as a script, show it, or find out whether it is an error.
	return origins.Check(&http.Request{Method: http.MethodPost, URL: r.URL, Host: r.Host, Header: r.Header}) != nil
}
