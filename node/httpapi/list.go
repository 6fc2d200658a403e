package httpapi

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"

	"github.com/quoratedb/quorate/node/httpapi/internal/web"
	"github.com/quoratedb/quorate/node/listing"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

const (
	defaultListLimit = 100
	// pageValueBytes is the size at which a JSON page with values ends early, with a cursor.
	pageValueBytes = 4 << 20
)

// list serves one page as JSON, or the rest of the bucket as NDJSON.
func list(c *web.Call) *render.Fault {
	req, fault := parseForManyKeys(c, protocol.OpList, c.Var("bucket"))
	if fault != nil {
		return fault
	}
	bucket, _, fault := c.FindSince(req.Bucket, req.RingVersion)
	if fault != nil {
		return fault
	}
	if fault := refuseConsistency(c); fault != nil {
		return fault
	}
	streamed := c.Accepts(web.TypeNDJSON)
	limit, fault := parseLimit(&c.Query, streamed)
	if fault != nil {
		return fault
	}
	if fault := parseRange(&c.Query, &req.List); fault != nil {
		return fault
	}
	var from listing.Cursor
	if text, given := c.Query.Get(web.ParamCursor); given {
		from, fault = listing.ParseCursor(text, bucket.ID, &req.List)
		if fault != nil {
			return fault
		}
	}
	if fault := c.Permit(req); fault != nil {
		return fault
	}

	walk := listing.New(&c.Visit, bucket, req, from, limit)
	c.Answer.Open()
	if streamed {
		return streamList(c, walk)
	}
	return showListPage(c, walk, req.List.Values)
}

// refuseConsistency refuses the guarantees that a listing cannot give.
func refuseConsistency(c *web.Call) *render.Fault {
	level := "one"
	if c.Strong() {
		level = protocol.LevelStale.String()
	}
	asked, given, fault := c.SingleHeader(web.HeaderConsistency)
	if fault != nil || given && asked != level {
		return invalid("a list reads one replica of each partition; consistency must be " + level)
	}
	if c.HasHeader(web.HeaderReadAfter) {
		return invalid(web.HeaderReadAfter + " applies to one key, not to a list")
	}
	return nil
}

func parseLimit(q *web.Query, streamed bool) (int, *render.Fault) {
	text, given := q.Get(web.ParamLimit)
	switch {
	case !given && streamed:
		return listing.NoLimit, nil
	case !given:
		return defaultListLimit, nil
	}
	limit, err := strconv.Atoi(text)
	tooLargeForAPage := !streamed && limit > protocol.MaxListLimit
	if err != nil || limit < 1 || tooLargeForAPage {
		return 0, invalid(fmt.Sprintf("limit must be a number from 1 to %d", protocol.MaxListLimit))
	}
	return limit, nil
}

// parseRange reads which keys are listed, in which order, and whether with their values.
func parseRange(q *web.Query, list *step.ListRequest) (fault *render.Fault) {
	prefix, _ := q.Get(web.ParamPrefix)
	start, hasStart := q.Get(web.ParamStart)
	end, _ := q.Get(web.ParamEnd)
	if max(len(prefix), len(start), len(end)) > protocol.MaxKey {
		return render.Refuse(protocol.KeyTooLong, fmt.Sprintf("prefix, start and end must be at most %d bytes", protocol.MaxKey))
	}
	list.Prefix = []byte(prefix)
	list.End = []byte(end)
	if hasStart {
		list.Start = []byte(start)
	}
	list.Reverse, fault = q.Bool(web.ParamReverse)
	if fault != nil {
		return fault
	}
	list.Values, fault = q.Bool(web.ParamValues)
	return fault
}

// nextPage returns the next page, charged to the response.
func nextPage(c *web.Call, walk *listing.Listing) (listing.Page, *render.Fault) {
	page, fault := walk.Next(c.Context())
	if fault != nil {
		return page, fault
	}
	return page, c.Answer.Charge(page.ValueBytes)
}

// labelStale marks the listing of a strong bucket as stale: it shows what one replica of each partition has applied.
func labelStale(c *web.Call) {
	if c.Strong() {
		c.SetHeader(web.HeaderConsistency, protocol.LevelStale.String())
	}
}

func showListPage(c *web.Call, walk *listing.Listing, withValues bool) *render.Fault {
	document := protocol.ListPage{Keys: []protocol.ListEntry{}, R: 1}
	valueBytes := 0
	for advanced := false; !walk.Done() && !walk.Paused() && valueBytes < pageValueBytes; advanced = true {
		page, fault := nextPage(c, walk)
		if advanced && fault != nil && fault.Code == protocol.ReadQuorumTimeout {
			break // a short page with a cursor keeps what was found
		}
		if fault != nil {
			return fault
		}
		document.Keys = append(document.Keys, page.Entries...)
		valueBytes += page.ValueBytes
	}
	document.ListStatus = walk.Status()
	if withValues {
		document.NowMS = walk.NowMS()
	}
	labelStale(c)
	return c.JSON(http.StatusOK, document)
}

// streamList sends the status before the result is known, so the last line reports that.
func streamList(c *web.Call, walk *listing.Listing) *render.Fault {
	page, fault := nextPage(c, walk)
	if fault != nil {
		return fault
	}
	labelStale(c)
	c.Answer.Begin(web.TypeNDJSON)
	for fault == nil {
		if !c.Answer.Deliver(page.ValueBytes, func() error { return writeEntries(&c.Answer, page.Entries) }) {
			return nil
		}
		if walk.Done() {
			break
		}
		fault = c.Answer.Resume()
		if fault == nil {
			page, fault = nextPage(c, walk)
		}
	}

	end := protocol.ListEnd{End: true, ListStatus: walk.Status()}
	if fault != nil {
		end.Problem = c.Answer.EndsWith(fault)
		end.Cursor = ""
	}
	if fault != nil || end.Complete == nil { // the last line always has it
		end.Complete = new(false)
	}
	c.Answer.Deliver(0, func() error { return json.NewEncoder(&c.Answer).Encode(end) })
	return nil
}

func writeEntries(answer *web.Answer, entries []protocol.ListEntry) error {
	encoder := json.NewEncoder(answer)
	for i := range entries {
		if err := encoder.Encode(&entries[i]); err != nil {
			return err
		}
		entries[i] = protocol.ListEntry{} // frees the value
	}
	return answer.Flush()
}
