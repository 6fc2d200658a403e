package render

import (
	"strconv"
	"strings"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// Problem returns the JSON document of a fault. ring may be nil. write says whether the request may have changed
// something.
func (s *Self) Problem(fault *Fault, ring *hashring.Ring, id version.RequestID, write bool) *protocol.Problem {
	info := fault.Code.Info()
	problem := &protocol.Problem{
		Type:         "urn:quorate:error:" + info.Name,
		Title:        info.Title,
		Status:       info.Status,
		Detail:       fault.Detail,
		Instance:     "urn:quorate:request:" + id.String(),
		Code:         info.Name,
		Outcome:      fault.Outcome(write).String(),
		Retryable:    info.Retryable,
		RetryAfterMS: fault.RetryAfter().Milliseconds(),
		ETag:         fault.ETag,
		Siblings:     siblingDocs(fault.Siblings),
	}
	if ring != nil {
		problem.RingVersion = ring.Version
	}
	rep := fault.Reply
	if rep == nil {
		return problem
	}
	if !rep.Context.IsZero() {
		problem.Context = rep.Context.Token()
	}
	if rep.RingVersion != 0 {
		problem.RingVersion = rep.RingVersion
		problem.Epoch = rep.Epoch
		problem.Partition = &rep.Partition
	}
	if fault.HasQuorum() {
		problem.Quorum = s.problemQuorum(rep, ring)
	}
	for _, owner := range rep.Owners {
		problem.Owners = append(problem.Owners, s.NodeName(ring, owner))
	}
	return problem
}

func (s *Self) problemQuorum(rep *step.Reply, ring *hashring.Ring) *protocol.ProblemQuorum {
	quorum := &protocol.ProblemQuorum{
		N:         rep.Receipt.N,
		Need:      rep.Receipt.Need,
		Acks:      rep.Receipt.Acks,
		Owners:    rep.Receipt.Owners,
		Fallbacks: rep.Receipt.Fallbacks,
		Failed:    make([]protocol.ProblemReplica, len(rep.Failed)),
	}
	for i, failure := range rep.Failed {
		quorum.Failed[i] = protocol.ProblemReplica{Node: s.NodeName(ring, failure.Store), Reason: failure.Reason.String()}
	}
	return quorum
}

func siblingDocs(siblings []*version.Sibling) (docs []protocol.SiblingDoc) {
	for _, s := range siblings {
		docs = append(docs, protocol.SiblingDoc{
			ETag:        SiblingETag(s.Dot),
			ContentType: s.ContentType,
			Value:       s.Value,
			HLC:         hlcText(s.HLC),
			ExpiresMS:   s.ExpiryMS,
		})
	}
	return docs
}

func hlcText(h version.HLC) string { return strconv.FormatUint(uint64(h), 10) }

// PresentValue returns a value for a JSON member that is omitted if nil, so that an empty value stays present.
func PresentValue(value []byte) []byte {
	if value == nil {
		return []byte{}
	}
	return value
}

// ValueBytes returns the size of a document's values: the one, or the several.
func ValueBytes(value []byte, siblings []protocol.SiblingDoc) int {
	bytes := len(value)
	for i := range siblings {
		bytes += len(siblings[i].Value)
	}
	return bytes
}

// Entry returns what a listing or a watch shows of a key at cluster time nowMS, or nil if it has no live value. With
// values it verifies their checksums.
func Entry(bucket *hashring.Bucket, row *step.ListRow, withValues bool, nowMS int64) (*protocol.ListEntry, *Fault) {
	if bucket.Mode == hashring.Strong {
		return strongEntry(row, withValues)
	}
	var scratch Scratch
	live := Live(row.Object, nowMS, &scratch)
	if len(live) == 0 {
		return nil, nil
	}
	newest := live[0]
	entry := &protocol.ListEntry{ETag: protocol.ETag(row.Object.Hash()), HLC: hlcText(newest.HLC), ContentType: newest.ContentType}
	entry.Key, entry.Key64 = protocol.KeyJSON(row.Key)
	if len(live) > 1 {
		entry.Siblings = len(live)
	}
	if !withValues {
		return entry, nil
	}

	for _, s := range live {
		if protocol.Checksum(s.Value) != s.Sum {
			return nil, damagedEntry()
		}
	}
	seen := version.Context{
		Bucket:  uint64(bucket.ID),
		KeyHash: protocol.Hash(bucket.Name, row.Key),
		HLC:     row.Object.MaxHLC(),
		Seen:    row.Object.Context,
		Counter: row.Object.Counter(),
	}
	entry.Context = seen.Token()
	if len(live) > 1 {
		entry.Values = siblingDocs(live)
		return entry, nil
	}
	entry.Value = PresentValue(newest.Value)
	entry.ExpiresMS = newest.ExpiryMS
	if newest.Counter != nil {
		entry.Counter = true
		entry.Stripes = newest.Counter.Stripes
	}
	return entry, nil
}

func strongEntry(row *step.ListRow, withValues bool) (*protocol.ListEntry, *Fault) {
	value := row.Strong
	if !value.Live() {
		return nil, nil
	}
	entry := &protocol.ListEntry{ETag: VersionETag(value.Version), ContentType: StrongContentType(value)}
	entry.Key, entry.Key64 = protocol.KeyJSON(row.Key)
	if !withValues {
		return entry, nil
	}
	if !Intact(value) {
		return nil, damagedEntry()
	}
	entry.Value = PresentValue(value.Data)
	entry.ExpiresMS = value.ExpiryMS
	entry.Counter = value.Counter
	entry.Stripes = value.Stripes
	return entry, nil
}

func damagedEntry() *Fault {
	return Refuse(protocol.Internal, "a value on this page failed its checksum and was not returned")
}

// Inspection returns the document for the reply to an inspection of a key.
func (s *Self) Inspection(ring *hashring.Ring, key []byte, rep *step.Reply) *protocol.Inspection {
	inspection := &protocol.Inspection{
		Key:         strings.ToValidUTF8(string(key), "\uFFFD"),
		Partition:   rep.Partition,
		Epoch:       rep.Epoch,
		RingVersion: rep.RingVersion,
		Replicas:    make([]protocol.InspectedReplica, len(rep.Inspect)),
	}
	_, inspection.Key64 = protocol.KeyJSON(key)
	for i := range rep.Inspect {
		inspection.Replicas[i] = s.inspectedReplica(ring, &rep.Inspect[i], rep.AtMS)
	}
	return inspection
}

func (s *Self) inspectedReplica(ring *hashring.Ring, row *step.InspectRow, nowMS int64) protocol.InspectedReplica {
	replica := protocol.InspectedReplica{
		Node:   s.NodeName(ring, row.Store),
		SID:    row.Store.String(),
		Role:   "owner",
		State:  row.State.String(),
		Dots:   []string{},
		Size:   row.Size,
		InSync: row.InSync,
	}
	if row.Fallback {
		replica.Role = "fallback"
	}
	switch {
	case !row.Version.IsZero():
		replica.ETag = VersionETag(row.Version)
	case row.Hash != 0:
		replica.ETag = protocol.ETag(row.Hash)
	}
	for _, dot := range row.Dots {
		replica.Dots = append(replica.Dots, strings.Trim(SiblingETag(dot), `"`))
	}
	if row.HLC != 0 {
		replica.HLC = hlcText(row.HLC)
		replica.AgeMS = new(max(0, nowMS-row.HLC.MS()))
	}
	return replica
}
