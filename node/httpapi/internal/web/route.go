package web

import (
	"net/http"
	"regexp"
	"strings"

	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/node/render"
)

// Route is a path and its operations. A nil operation means that the method is not allowed. Get serves HEAD too.
type Route struct {
	Path string // in the syntax of gorilla/mux
	// When, if set, narrows the route to some of the requests that match Path.
	When func(*http.Request) bool
	// Action is the ":action" that When looks for at the end of the path, if any. It is part of the route's Name.
	Action string

	Get, Put, Post, Patch, Delete *Operation
}

// patterns matches the regular expressions in a route's path.
var patterns = regexp.MustCompile(`:[^}]*}`)

// Name returns the route as documents and the audit log show it, such as /v1/kv/{bucket}/{key}.
func (r *Route) Name() string { return patterns.ReplaceAllString(r.Path, "}") + r.Action }

// Methods lists the methods that a route can have, in the order of an Allow header.
var Methods = []string{http.MethodGet, http.MethodHead, http.MethodPut, http.MethodPost, http.MethodPatch, http.MethodDelete}

// Operation returns the operation of a method, or nil.
func (r *Route) Operation(method string) *Operation {
	switch method {
	case http.MethodGet, http.MethodHead:
		return r.Get
	case http.MethodPut:
		return r.Put
	case http.MethodPost:
		return r.Post
	case http.MethodPatch:
		return r.Patch
	case http.MethodDelete:
		return r.Delete
	}
	return nil
}

// allowed returns the value of the route's Allow header.
func (r *Route) allowed() string {
	var methods []string
	for _, method := range Methods {
		if r.Operation(method) != nil {
			methods = append(methods, method)
		}
	}
	return strings.Join(methods, ", ")
}

// Operation is one method of a route. Several routes may share it.
type Operation struct {
	Label  Label
	Needs  Need // required
	Params ParamSet
	// Run responds and returns nil, or returns a fault without having responded.
	Run func(*Call) *render.Fault

	// AnyQuery skips query parsing, because the response does not depend on it.
	AnyQuery bool
	// HasBody defers the in-flight slot until Run has read the body.
	HasBody bool
	// Exempt takes no in-flight slot. A probe that fails under load turns an overload into an outage.
	Exempt bool

	route string // the name of its first route, for the audit log
}

// Label names an operation in the metrics. The set is closed, which bounds the number of series.
type Label uint8

// The labels.
const (
	LabelOther Label = iota // no route, or refused before routing
	LabelGet
	labelHead // takes the place of LabelGet
	LabelPut
	LabelDelete
	LabelList
	LabelMultiGet
	LabelBatch
	LabelCounter
	LabelExpire
	LabelWatch
	LabelBuckets
	LabelCluster
	LabelRing
	LabelLocate
	LabelInspect
	LabelHints
	LabelRepair
	LabelBackup
	LabelProbe
	LabelMetrics
)

// labels describes each Label to the gate.
var labels = []gate.Op{
	LabelOther:    {Name: "other"},
	LabelGet:      {Name: "get", Data: true, Value: gate.ValueOut},
	labelHead:     {Name: "head", Data: true},
	LabelPut:      {Name: "put", Data: true, Value: gate.ValueIn},
	LabelDelete:   {Name: "delete", Data: true},
	LabelList:     {Name: "list", Data: true},
	LabelMultiGet: {Name: "multi_get", Data: true},
	LabelBatch:    {Name: "batch", Data: true},
	LabelCounter:  {Name: "counter", Data: true},
	LabelExpire:   {Name: "expire", Data: true},
	LabelWatch:    {Name: "watch", Stream: true},
	LabelBuckets:  {Name: "buckets"},
	LabelCluster:  {Name: "cluster"},
	LabelRing:     {Name: "ring"},
	LabelLocate:   {Name: "locate"},
	LabelInspect:  {Name: "inspect"},
	LabelHints:    {Name: "hints"},
	LabelRepair:   {Name: "repair"},
	LabelBackup:   {Name: "backup"},
	LabelProbe:    {Name: "probe"},
	LabelMetrics:  {Name: "metrics"},
}
