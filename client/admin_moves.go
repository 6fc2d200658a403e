package client

import (
	"context"
	"net/http"
	"net/url"
	"strings"

	"github.com/quoratedb/quorate/protocol"
)

// SafeToStop reports whether all data stays readable and writable if the named nodes are stopped together.
func (a *Admin) SafeToStop(ctx context.Context, nodes ...string) (*Document[protocol.StopVerdict], error) {
	path := "/v1/cluster/safe-to-stop?nodes=" + url.QueryEscape(strings.Join(nodes, ","))
	return fetch[protocol.StopVerdict](ctx, a.c, read(path))
}

// DrainNode begins to move all replicas off a node. The result names the Operation that does it.
func (a *Admin) DrainNode(ctx context.Context, name string, request protocol.NodeChangeRequest) (*Document[protocol.NodeChange], error) {
	return a.changeNode(ctx, name, "drain", request)
}

// UndrainNode cancels the drain of a node.
func (a *Admin) UndrainNode(ctx context.Context, name string) (*Document[protocol.NodeChange], error) {
	return a.changeNode(ctx, name, "undrain", protocol.NodeChangeRequest{})
}

// RemoveNode removes a drained or lost node from the cluster for good. A lost one needs request.AcceptLoss.
func (a *Admin) RemoveNode(ctx context.Context, name string, request protocol.NodeChangeRequest) (*Document[protocol.NodeChange], error) {
	return a.changeNode(ctx, name, "decommission", request)
}

func (a *Admin) changeNode(ctx context.Context, name, action string, r protocol.NodeChangeRequest) (*Document[protocol.NodeChange], error) {
	return fetch[protocol.NodeChange](ctx, a.c, change(http.MethodPost, "/v1/nodes/"+escape(name)+":"+action, r))
}

// SetReplicas changes how many replicas each partition has. The data moves in the background; see Operations.
func (a *Admin) SetReplicas(ctx context.Context, replicas int) (*Document[protocol.ReplicaCount], error) {
	request := protocol.ReplicasRequest{Replicas: replicas}
	return fetch[protocol.ReplicaCount](ctx, a.c, change(http.MethodPost, "/v1/cluster/replicas", request))
}

// SetHomeZone names the zone that is to have the primaries of strong partitions; "" names none. They move in the background.
func (a *Admin) SetHomeZone(ctx context.Context, zone string) (*Document[protocol.HomeZone], error) {
	request := protocol.HomeZoneRequest{Zone: &zone}
	return fetch[protocol.HomeZone](ctx, a.c, change(http.MethodPost, "/v1/cluster/home-zone", request))
}

// MovePrimary asks for a member of a strong partition to become its primary. It is done when the Ring shows it.
func (a *Admin) MovePrimary(ctx context.Context, partition int, to string) (*Document[protocol.PrimaryMove], error) {
	request := protocol.PrimaryMoveRequest{Partition: &partition, To: to}
	return fetch[protocol.PrimaryMove](ctx, a.c, change(http.MethodPost, "/v1/cluster/primaries", request))
}

// Plan returns the moves that would balance the nodes, and their cost. It changes nothing.
func (a *Admin) Plan(ctx context.Context, request protocol.PlanRequest) (*Document[protocol.Plan], error) {
	return fetch[protocol.Plan](ctx, a.c, readWith("/v1/cluster/plans", request))
}

// ApplyPlan starts the moves of the Plan with this id. It fails with ErrConflict if the ring has changed since the
// plan was made. It is sent once.
func (a *Admin) ApplyPlan(ctx context.Context, id string) (*Document[protocol.OperationList], error) {
	ringVersion, _, _ := strings.Cut(id, ".")
	r := change(http.MethodPost, "/v1/cluster/plans/"+url.PathEscape(id)+":apply", nil).sentOnce()
	r.header = map[string]string{"If-Match": `"` + ringVersion + `"`}
	return fetch[protocol.OperationList](ctx, a.c, r)
}

// Operations returns the progress of all moves and drains.
func (a *Admin) Operations(ctx context.Context) (*Document[protocol.OperationList], error) {
	return fetch[protocol.OperationList](ctx, a.c, read("/v1/operations"))
}

// Operation returns the progress of one operation: protocol.OperationMoves, or the protocol.DrainID of a node.
func (a *Admin) Operation(ctx context.Context, id string) (*Document[protocol.Operation], error) {
	return fetch[protocol.Operation](ctx, a.c, read("/v1/operations/"+escape(id)))
}

// PauseMoves starts no further moves. Those in progress finish.
func (a *Admin) PauseMoves(ctx context.Context) (*Document[protocol.OperationList], error) {
	return a.changeMoves(ctx, "pause")
}

// ResumeMoves undoes PauseMoves and CancelMoves.
func (a *Admin) ResumeMoves(ctx context.Context) (*Document[protocol.OperationList], error) {
	return a.changeMoves(ctx, "resume")
}

// CancelMoves cancels the moves in progress, and starts no further ones.
func (a *Admin) CancelMoves(ctx context.Context) (*Document[protocol.OperationList], error) {
	return a.changeMoves(ctx, "cancel")
}

func (a *Admin) changeMoves(ctx context.Context, action string) (*Document[protocol.OperationList], error) {
	return fetch[protocol.OperationList](ctx, a.c, change(http.MethodPost, "/v1/operations/moves:"+action, nil))
}
