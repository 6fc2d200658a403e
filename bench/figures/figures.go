// Package figures defines the project's performance targets. Each figure has a floor (the required value)
// and an aim (the desired value), and is computed from benchmark runs. The compare command performs the
// runs.
package figures

import (
	"fmt"

	"github.com/quoratedb/quorate/bench/load"
)

// The systems under test.
const (
	HTTP   = "http"   // three quorate nodes, HTTP
	Frames = "frames" // the same nodes, frames
	Etcd   = "etcd"

	Strong        = "strong"         // a strong bucket on the same nodes, HTTP, each client bound to one node
	StrongPrimary = "strong-primary" // the same, straight to the primary of each key

	Redis = "redis"

	Cassandra       = "cassandra"
	BesideCassandra = "http-beside" // like HTTP, but measured in Cassandra's rounds

	Five   = "five"   // five quorate nodes, HTTP, each client bound to one node
	Spread = "spread" // five nodes, quorate's Go client: every request to any node, as a load balancer sends it
	Owner  = "owner"  // five nodes, quorate's Go client: every request to an owner of its key

	// Like Spread and Owner, but with the load generator's minimal client. It neither retries nor hedges,
	// which isolates the effect of routing.
	BareSpread = "bare-spread"
	BareOwner  = "bare-owner"
)

// A scenario is a set of systems that run at the same time.
const (
	ScenarioThree = 3 // three nodes of quorate, three members of etcd, three servers of Redis
	ScenarioFive  = 5 // five nodes of quorate
	// Three nodes each of quorate and Cassandra. They run separately, because idle JVMs would disturb the
	// other systems.
	ScenarioCassandra = 6
)

// Scenario returns the scenario in which a system is measured.
func Scenario(system string) int {
	switch system {
	case Five, Spread, Owner, BareSpread, BareOwner:
		return ScenarioFive
	case Cassandra, BesideCassandra:
		return ScenarioCassandra
	}
	return ScenarioThree
}

// Phases. The open loops have enough clients that, while the servers keep up, no request waits for the
// previous one.
const (
	put64     = "put:64:80:zipf"
	put256    = "put:256:80:zipf"
	get64     = "get:64:80:zipf"
	get256    = "get:256:80:zipf"
	sget64    = "sget:64:80:zipf"
	mix64     = "mix:64:80:zipf"
	cas64     = "cas:64:80:uniform"
	open5k    = "mix:256:80:zipf@5000"
	open10k   = "mix:256:80:zipf@10000"
	Overload1 = "overload@1x" // writes at the rate that 256 clients reach, with a ledger
	Overload2 = "overload@2x" // at twice that rate
)

// Saturating is the run that determines the base rate for the overload phases.
var Saturating = Need{HTTP, put256}

// Need identifies a run that a figure needs in each round.
type Need struct{ System, Phase string }

// Runs are one round's results.
type Runs map[Need]load.Result

// Direction says which values are good.
type Direction string

const (
	Higher    Direction = "higher"
	Lower     Direction = "lower"
	Published Direction = "published" // reported without a target
)

// Figure is one row of the table.
type Figure struct {
	ID     string    `json:"id"`
	What   string    `json:"what"`
	Unit   string    `json:"unit"` // "x" for a ratio
	Better Direction `json:"better"`
	Floor  float64   `json:"floor"` // if lower is better, 0 means no floor, unless Aim is also 0
	Aim    float64   `json:"aim"`   // equal to Floor if there is no separate aim
	Needs  []Need    `json:"-"`
	// value is called only after all runs in Needs have completed.
	value func(r Runs) (float64, error)
}

// aimOnly reports whether the figure has an aim but no floor.
func (f Figure) aimOnly() bool { return f.Better == Lower && f.Floor == 0 && f.Aim > 0 }

// scale returns the value that the plot normalises the figure by, or 0 if the figure is not plotted.
func (f Figure) scale() float64 {
	switch {
	case f.Better == Published:
		return 0
	case f.aimOnly():
		return f.Aim
	}
	return f.Floor
}

// ratio returns a figure for the throughput ratio of two runs.
func ratio(id, what string, ours, peer Need, floor, aim float64) Figure {
	return Figure{
		ID:     id,
		What:   what,
		Unit:   "x",
		Better: Higher,
		Floor:  floor,
		Aim:    aim,
		Needs:  []Need{ours, peer},
		value:  func(r Runs) (float64, error) { return divide(r[ours].Good, r[peer].Good) },
	}
}

// of returns a figure for one value of one run, where lower is better.
func of(id, what, unit string, n Need, get func(load.Result) float64, floor, aim float64) Figure {
	return Figure{
		ID:     id,
		What:   what,
		Unit:   unit,
		Better: Lower,
		Floor:  floor,
		Aim:    aim,
		Needs:  []Need{n},
		value:  func(r Runs) (float64, error) { return get(r[n]), nil },
	}
}

// relative returns a figure for the ratio of a value in two runs, where lower is better.
func relative(id, what string, ours, other Need, get func(load.Result) float64, floor, aim float64) Figure {
	return Figure{
		ID:     id,
		What:   what,
		Unit:   "x",
		Better: Lower,
		Floor:  floor,
		Aim:    aim,
		Needs:  []Need{ours, other},
		value:  func(r Runs) (float64, error) { return divide(get(r[ours]), get(r[other])) },
	}
}

func cassandra(id, what, phase string) Figure {
	return published(ratio(id, what, Need{BesideCassandra, phase}, Need{Cassandra, phase}, 0, 0))
}

func published(f Figure) Figure {
	f.Better = Published
	f.Floor = 0
	f.Aim = 0
	return f
}

func mean(r load.Result) float64 { return r.Mean }
func p99(r load.Result) float64  { return r.P99 }
func p999(r load.Result) float64 { return r.P999 }
func cpu(r load.Result) float64  { return r.ServerCPU }

// All returns the figures in table order.
func All() []Figure {
	http := func(phase string) Need { return Need{HTTP, phase} }
	frames := func(phase string) Need { return Need{Frames, phase} }
	etcd := func(phase string) Need { return Need{Etcd, phase} }
	redis := func(phase string) Need { return Need{Redis, phase} }
	strong := func(phase string) Need { return Need{Strong, phase} }
	primary := func(phase string) Need { return Need{StrongPrimary, phase} }
	spread, owner := Need{Spread, open5k}, Need{Owner, open5k}
	bareSpread, bareOwner := Need{BareSpread, open5k}, Need{BareOwner, open5k}
	out := []Figure{
		ratio("put-etcd-64", "HTTP PUT against etcd, 64 clients", http(put64), etcd(put64), 3, 4),
		ratio("put-etcd-256", "HTTP PUT against etcd, 256 clients", http(put256), etcd(put256), 2.5, 3.5),
		ratio("get-etcd-64", "HTTP quorum GET against etcd's linearizable GET, 64 clients", http(get64), etcd(get64), 1.3, 1.7),
		ratio("get-etcd-256", "HTTP quorum GET against etcd's linearizable GET, 256 clients", http(get256), etcd(get256), 1.0, 1.4),
		ratio("mix-etcd-64", "HTTP 50:50 mix against etcd, 64 clients", http(mix64), etcd(mix64), 1.8, 2.4),
		ratio("strong-put-etcd-64", "strong PUT against etcd, HTTP, 64 clients", strong(put64), etcd(put64), 1.5, 2.0),
		ratio("strong-get-etcd-64", "strong leader GET against etcd's linearizable GET, HTTP, 64 clients",
			strong(get64), etcd(get64), 1.5, 2.0),
		ratio("strong-cas-etcd-64", "compare-and-set on 1,000 keys against etcd's transaction, HTTP, 64 clients",
			strong(cas64), etcd(cas64), 1.5, 2.0),
		published(ratio("strong-put-primary", "the same PUT sent straight to the primary", primary(put64), etcd(put64), 0, 0)),
		published(ratio("strong-get-primary", "the same GET sent straight to the primary", primary(get64), etcd(get64), 0, 0)),
		published(ratio("strong-cas-primary", "the same compare-and-set sent straight to the primary", primary(cas64), etcd(cas64), 0, 0)),
		published(of("strong-put-p99", "p99 of the strong PUT, 64 clients", "ms", strong(put64), p99, 0, 0)),
		published(of("strong-get-p99", "p99 of the strong leader GET, 64 clients", "ms", strong(get64), p99, 0, 0)),
		published(of("strong-cpu-put", "server CPU of a strong PUT, 64 clients", "us", strong(put64), cpu, 0, 0)),
		published(of("strong-cpu-get", "server CPU of a strong leader GET, 64 clients", "us", strong(get64), cpu, 0, 0)),
		ratio("put-redis-64", "frames PUT against Redis with appendfsync always and WAIT 1, 64 clients",
			frames(put64), redis(put64), 1.1, 1.4),
		ratio("put-redis-256", "frames PUT against Redis with appendfsync always and WAIT 1, 256 clients",
			frames(put256), redis(put256), 1.3, 2.0),
		ratio("get-redis-64", "frames quorum GET against a Redis primary's GET, 64 clients", frames(get64), redis(get64), 0.5, 0.7),
		ratio("get-redis-256", "frames quorum GET against a Redis primary's GET, 256 clients", frames(get256), redis(get256), 0.7, 1.0),
		cassandra("put-cassandra-64", "HTTP PUT against Cassandra with commitlog_sync batch, 64 clients", put64),
		cassandra("put-cassandra-256", "HTTP PUT against Cassandra with commitlog_sync batch, 256 clients", put256),
		cassandra("get-cassandra-64", "HTTP quorum GET against Cassandra's QUORUM read, 64 clients", get64),
		published(of("cpu-put", "server CPU of an HTTP PUT, 64 clients", "us", http(put64), cpu, 0, 0)),
		published(of("cpu-get", "server CPU of an HTTP quorum GET, 64 clients", "us", http(get64), cpu, 0, 0)),
		published(of("cpu-get-r1", "server CPU of an HTTP GET with r=1, 64 clients", "us", http(sget64), cpu, 0, 0)),
		published(of("open-5k", "p99, HTTP open loop 50:50 mix, 5,000/s", "ms", http(open5k), p99, 0, 0)),
		published(of("open-10k", "p99, HTTP open loop 50:50 mix, 10,000/s", "ms", http(open10k), p99, 0, 0)),
		relative("open-5k-etcd", "the p99 at 5,000/s relative to etcd's", http(open5k), etcd(open5k), p99, 1.0/3, 1.0/3),
		published(of("five-10k", "p99, five nodes, HTTP open loop 50:50 mix, 10,000/s", "ms", Need{Five, open10k}, p99, 0, 0)),
		ofCapacity("five-core-rate", "five nodes: rate per core at which p99 reaches 20 ms (2,500 to 20,000/s tried)",
			"per second", func(v float64) (float64, error) { return v, nil }),
		ofCapacity("five-cores", "cores that 20,000/s need at that rate, clients included", "cores", func(v float64) (float64, error) {
			return divide(targetRate, v)
		}),
		published(of("spread-mean", "five nodes, Go client to any node, 5,000/s: mean", "ms", spread, mean, 0, 0)),
		published(of("owner-mean", "five nodes, Go client straight to an owner, 5,000/s: mean", "ms", owner, mean, 0, 0)),
		published(of("spread-p99", "five nodes, Go client to any node, 5,000/s: p99", "ms", spread, p99, 0, 0)),
		published(of("owner-p99", "five nodes, Go client straight to an owner, 5,000/s: p99", "ms", owner, p99, 0, 0)),
		relative("owner-part", "straight to an owner relative to any node: p99", owner, spread, p99, 0, 2.0/3),
		published(relative("bare-owner-part", "the same with the generator's own client", bareOwner, bareSpread, p99, 0, 0)),
		of("p999-put-256", "p99.9 under saturating HTTP PUT, 256 clients", "ms", http(put256), p999, 150, 60),
		{
			ID:     "overload",
			What:   "goodput of writes at twice the saturating load, relative to its peak",
			Unit:   "x",
			Better: Higher,
			Floor:  0.9,
			Aim:    0.9,
			Needs:  []Need{Saturating, http(Overload1), http(Overload2)},
			value:  overload,
		},
		of("overload-lost", "acknowledged writes lost in the overload", "keys", http(Overload2), func(r load.Result) float64 {
			return float64(r.Lost + r.Unread)
		}, 0, 0),
		published(of("overload-answered", "requests answered in the overload, 503s included, relative to those due",
			"x", http(Overload2), func(r load.Result) float64 { return r.Rate / max(r.Target, 1) }, 0, 0)),
		published(of("overload-shed", "requests shed with 503 in the overload", "per second", http(Overload2), func(r load.Result) float64 {
			return float64(r.Shed) / r.Seconds
		}, 0, 0)),
		published(of("overload-p99", "p99 of what was not shed in the overload", "ms", http(Overload2), p99, 0, 0)),
	}
	return out
}

// overload returns the goodput at double load relative to the round's best goodput.
func overload(r Runs) (float64, error) {
	once, twice := r[Need{HTTP, Overload1}], r[Need{HTTP, Overload2}]
	if twice.Acked == 0 {
		return 0, fmt.Errorf("no write was acknowledged in the overload")
	}
	return divide(twice.Good, max(r[Saturating].Good, once.Good, twice.Good))
}

func divide(a, b float64) (float64, error) {
	if b == 0 {
		return 0, fmt.Errorf("cannot divide %v by zero", a)
	}
	return a / b, nil
}
