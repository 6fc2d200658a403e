package measure

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/quoratedb/quorate/cmd/quorate/internal/connect"
	"github.com/quoratedb/quorate/internal/capacity"
	"github.com/quoratedb/quorate/internal/workload"
	"github.com/quoratedb/quorate/protocol"
)

// Observation is what a live cluster holds, and what it did during a sample.
type Observation struct {
	nodes []protocol.NodeStatus
	ring  protocol.Ring
	interval
}

// Observe watches every node of a cluster for the length of sample. It changes nothing. It fails if a node
// is down or restarts, because its share of the data and of the requests would be missing.
func Observe(ctx context.Context, nodes connect.Nodes, sample time.Duration) (*Observation, error) {
	c, err := nodes.Open()
	if err != nil {
		return nil, err
	}
	defer c.Close()
	status, err := c.Admin().Status(ctx)
	if err != nil {
		return nil, err
	}
	ring, err := c.Admin().Ring(ctx)
	if err != nil {
		return nil, err
	}
	o := Observation{nodes: status.Body.Nodes, ring: ring.Body}
	if len(o.nodes) == 0 || len(o.ring.Partitions) == 0 {
		return nil, errors.New("the cluster has not formed yet")
	}
	scheme, _, _ := strings.Cut(nodes.Addrs[0], "://")
	nodes.Addrs = nil
	for _, n := range o.nodes {
		if !n.Alive {
			return nil, fmt.Errorf("node %s is down: bring it back or remove it first", n.Name)
		}
		nodes.Addrs = append(nodes.Addrs, scheme+"://"+n.API)
	}
	o.interval, err = during(ctx, nodes, func() error { return workload.Sleep(ctx, sample) })
	if err != nil {
		return nil, err
	}
	if o.rise["process_start_time_seconds"] >= 1 {
		return nil, errors.New("a node restarted during the sample: try again")
	}
	return &o, nil
}

// requests returns the requests with a label during the sample, over all ports.
func (o *Observation) requests(label string) float64 {
	return o.rise["http_requests_total,"+label] + o.rise["frames_requests_total,"+label] + o.rise["redis_requests_total,"+label]
}

// Workload returns w with what the cluster shows, and remarks on what it does not show.
func (o *Observation) Workload(w capacity.Workload) (capacity.Workload, []string) {
	notes := []string{fmt.Sprintf("Rates and growth are those of %.0f s, and are taken as the daily average. "+
		"All buckets count as one, with the ring's replicas.", o.seconds)}
	w.Replicas = max(1, len(o.ring.Partitions[0].Replicas))
	n := float64(w.Replicas)
	reads, writes := o.rise["coordinator_reads_total"], o.rise["coordinator_writes_total"]
	w.Rate = (reads + writes) / o.seconds
	if w.Rate > 0 {
		w.Reads, w.Deletes = reads/(reads+writes), min(1, o.requests("op=delete")/max(1, writes))
	}
	if o.requests("mode=strong") > o.requests("mode=eventual") {
		w.Mode = capacity.Strong
	}
	if keys := o.end["keys"] - o.end["strong_keys"]; keys > 0 && w.Mode == capacity.Eventual {
		w.ValueBytes = max(0, math.Round(o.end["record_bytes"]/(keys+o.end["tombstones"])-capacity.RecordBytes))
	} else if count := o.end["http_value_in_bytes_count"] + o.end["frames_value_in_bytes_count"]; count > 0 {
		w.ValueBytes = math.Round((o.end["http_value_in_bytes_sum"] + o.end["frames_value_in_bytes_sum"]) / count)
	}
	w.Keys = o.end["keys"] / n
	// Keys that arrive by repair are not growth, so growth is capped by the writes.
	added := min(max(0, o.rise["keys"]/n), writes*(1-w.Deletes))
	w.Growth = added / o.seconds * (24 * time.Hour).Seconds() * (w.KeyBytes + w.ValueBytes)
	return w, notes
}

// Cluster returns c with what the cluster shows, and remarks on what it does not show.
func (o *Observation) Cluster(c capacity.Cluster) (capacity.Cluster, []string) {
	notes := []string{"Nodes report their cores and disk size. Memory, IOPS and bandwidths are the flags' values."}
	c.Nodes, c.Partitions = len(o.nodes), len(o.ring.Partitions)
	if cores := o.end["go_sched_gomaxprocs_threads"]; cores > 0 {
		c.Machine.Cores = cores / float64(c.Nodes)
	}
	zones, smallest := map[string]int{}, math.Inf(1)
	for _, n := range o.nodes {
		zones[n.Zone]++
		if n.RoomBytes != nil {
			smallest = min(smallest, capacity.DiskOf(float64(n.DiskBytes), float64(*n.RoomBytes)))
		}
	}
	if !math.IsInf(smallest, 1) {
		c.Machine.Disk = smallest
	}
	c.Zones = len(zones)
	for _, size := range zones {
		if size*len(zones) != c.Nodes {
			c.Zones = 1
			return c, append(notes, "The zones differ in size, so the plan covers the loss of one node only.")
		}
	}
	return c, notes
}
