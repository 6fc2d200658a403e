// Package web is what the handlers of the administration API see of an HTTP call.
package web

import (
	"context"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
)

type (
	Label string
	Need  string
	Param string
)

const (
	LabelBuckets, LabelCluster, LabelLocate, LabelHints, LabelRepair Label = "buckets", "cluster", "locate", "hints", "repair"

	NeedAnyVerb, NeedBucketAdmin, NeedAdmin, NeedMetrics, NeedRead Need = "any", "bucket", "admin", "metrics", "read"

	ParamLayout, ParamNodes, ParamBucket Param = "layout", "nodes", "bucket"
	ParamKey, ParamKey64, ParamPartition Param = "key", "key64", "partition"

	HeaderLocation, HeaderIfMatch, HeaderIfNoneMatch = "Location", "If-Match", "If-None-Match"
)

type Route struct {
	Path                     string
	Get, Post, Patch, Delete *Operation
}

type Operation struct {
	Label   Label
	Needs   Need
	Params  []Param
	HasBody bool
	Run     func(*Call) *render.Fault
}

func Params(list ...Param) []Param { return list }

type Call struct {
	Exchange
	Query interface {
		Get(Param) (string, bool)
		Key() ([]byte, *render.Fault)
	}
}

type Exchange interface {
	Context() context.Context
	Started() time.Time
	Var(string) string
	Bucket() (string, *render.Fault)
	HasHeader(string) bool
	SingleHeader(string) (string, bool, *render.Fault)
	HasBody() bool
	Timeout() (time.Duration, *render.Fault)
	Decode(any) *render.Fault
	DecodeOptional(any) *render.Fault
	JSON(int, any) *render.Fault
	NoContent() *render.Fault
	SetHeader(name, value string)
	NoStore()
	PartlyApplied()
	Find(string) (*hashring.Bucket, *hashring.Ring, *render.Fault)
	PermitBucket(string) *render.Fault
	MayUse(string) bool
	Permit(*step.Request) *render.Fault
	AuditTarget(string)
	RequireCredentials() *render.Fault
}
