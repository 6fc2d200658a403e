package connect

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/quoratedb/quorate/client"
)

// Refusal returns the error response that err stands for, if a node or a proxy has sent one.
func Refusal(err error) (*client.Error, bool) {
	e, ok := errors.AsType[*client.Error](err)
	return e, ok && e.Status != 0
}

// Code returns the code of an error response, or "" for any other error. A proxy's page has the code "http_" plus
// its status, so that it cannot pass for a node's word on a key or a bucket.
func Code(err error) string {
	e, refused := Refusal(err)
	switch {
	case !refused:
		return ""
	case e.NoDocument:
		return "http_" + strconv.Itoa(e.Status)
	}
	return e.Code
}

// Status returns the HTTP status of an error response, or 0 for any other error.
func Status(err error) int {
	if e, refused := Refusal(err); refused {
		return e.Status
	}
	return 0
}

// describe words an error for the person who ran the command: who said what, and what became of a write.
func describe(e *client.Error) string {
	switch {
	case e.Status != 0:
		return describeRefusal(e)
	case e.Is(client.ErrNoConnection):
		return "no node answered: " + cause(e)
	case !e.Is(client.ErrNoResponse) && e.Outcome == client.Unknown:
		return "unusable answer, the write may or may not have happened: " + cause(e)
	case !e.Is(client.ErrNoResponse):
		return cause(e)
	case e.Outcome == client.Unknown:
		return "no answer, the write may or may not have happened: " + cause(e)
	}
	return "no answer: " + cause(e)
}

// cause says what went wrong with a request that got no usable response.
func cause(e *client.Error) string {
	_, namesURL := errors.AsType[*url.Error](e.Err)
	if namesURL || e.Endpoint == "" {
		return fmt.Sprint(e.Err)
	}
	return fmt.Sprintf("%s: %v", e.Endpoint, e.Err)
}

func describeRefusal(e *client.Error) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s (%d)", Code(e), e.Status)
	if from := cmp.Or(e.Node, e.Endpoint); from != "" {
		fmt.Fprintf(&b, " from %s", from)
	}
	if text := detail(e); text != "" {
		fmt.Fprintf(&b, ": %s", text)
	}
	if e.Outcome != client.OutcomeNone {
		fmt.Fprintf(&b, " [outcome %s]", e.Outcome)
	}
	if e.ETag != "" {
		fmt.Fprintf(&b, " [the key holds %s]", e.ETag)
	}
	if q := e.Quorum; q != nil {
		fmt.Fprintf(&b, " [n=%d, need=%d, acks=%d, owners=%d, fallbacks=%d]", q.N, q.Need, q.Acks, q.Owners, q.Fallbacks)
		for _, f := range q.Failed {
			fmt.Fprintf(&b, " [%s: %s]", f.Node, f.Reason)
		}
	}
	return b.String()
}

func detail(e *client.Error) string {
	switch {
	case !e.NoDocument:
		return e.Detail
	case e.Status == http.StatusNotFound:
		return "the answer is not a node's; check the address, and the routes of a proxy in front of it"
	}
	return http.StatusText(e.Status)
}
