package h1

import "net/http"

// statusText is http.StatusText with a shortcut for the common statuses.
func statusText(status int) string {
	switch status {
	case http.StatusOK:
		return "OK"
	case http.StatusNoContent:
		return "No Content"
	}
	return http.StatusText(status)
}
