package figures

// The systems of the hot-key figures: a bucket and a protocol, on the cluster that relieves hot keys. With
// the suffix Off they name the same on the cluster that does not.
const (
	LWW          = "lww"           // a last-write-wins bucket, HTTP
	StrongClient = "strong-client" // the Go client over HTTP, which sends leader reads to the primary
	StrongFrames = "strong-frames"
	Off          = "-off"
)

// The phases in which the other keys' latency is measured. Their rate depends on the machine.
const (
	BesideHot     = "others@hot"     // a fifth of the load; the rest goes to one key
	BesideUniform = "others@uniform" // the same; the rest is uniform too
)

// Hot returns the figures for hot keys. The hot command performs their runs.
func Hot() []Figure {
	const get, leader, put, incr = "get:256:80:hot", "get:256:80:one", "put:256:80:one", "incr:256:80:one"
	relief := func(id, what, system, phase string, floor, aim float64) Figure {
		return ratio(id, what+", on / off", Need{system, phase}, Need{system + Off, phase}, floor, aim)
	}
	others := func(id, what, system string) Figure {
		return relative(id, what, Need{system, BesideHot}, Need{system, BesideUniform}, p99, 1.5, 1.1)
	}
	return []Figure{
		relief("get", "quorum GETs over HTTP, 80 % of them on one key", HTTP, get, 1.25, 1.4),
		relief("leader", "leader GETs of one strong key, sent to all nodes", Strong, leader, 2, 3),
		relief("leader-client", "the same by the Go client, which knows the primary", StrongClient, leader, 2, 3),
		ratio("incr", "increments of one strong counter by frames, against etcd's loop of get and compare-and-swap",
			Need{StrongFrames, incr}, Need{Etcd, incr}, 10, 30),
		others("others", "the other keys' p99 while one key takes 80 % of all operations, against a uniform load", HTTP),
		published(others("others-off", "the same with relief off", HTTP+Off)),
		published(ratio("incr-alone", "the increments against etcd's loop with one client, which never conflicts",
			Need{StrongFrames, incr}, Need{Etcd, "incr:1:80:one"}, 0, 0)),
		published(relief("put", "PUTs of one key over HTTP, siblings", HTTP, put, 0, 0)),
		published(relief("put-lww", "the same, last write wins", LWW, put, 0, 0)),
		published(relief("put-strong", "the same, strong", Strong, put, 0, 0)),
	}
}
