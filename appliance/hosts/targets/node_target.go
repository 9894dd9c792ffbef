package targets

import (
	"errors"
	"math"
	"strings"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/replication/remote"
	"github.com/pmsapp/pmsapp/target"
)

// NodeTarget is the iSCSI target through which other nodes read and write this node's replicas.
type NodeTarget struct {
	name   string
	server *remote.Server
	auth   iscsi.Auth
}

// NewNodeTarget returns the target of a node. The secrets of its logins are derived from the cluster's key.
func NewNodeTarget(self ids.Node, key []byte, s *remote.Server) *NodeTarget {
	leader, node := remote.Secrets(key)
	return &NodeTarget{name: remote.TargetName(self), server: s,
		auth: iscsi.Auth{Initiator: leader, Own: node, FirstBurst: remote.FirstBurst}}
}

// is reports whether a login names this target.
func (p *NodeTarget) is(name string) bool { return strings.EqualFold(name, p.name) }

// open accepts a login to the node's target.
func (p *NodeTarget) open(l target.Login) (target.OpenResult, error) {
	h, keys, err := p.server.Login(l.Vendor)
	if err != nil {
		if r, ok := errors.AsType[*remote.Refusal](err); ok {
			return target.OpenResult{}, &target.Refusal{Status: r.Status, Why: r.Why, Keys: r.Keys}
		}
		return target.OpenResult{}, err
	}
	return target.OpenResult{Nexus: &leaderNexus{h, l.IsLinkFull}, Keys: keys, Digests: true, Trusted: true}, nil
}

// leaderNexus is the session of another node's leader. It passes the commands of package remote to the replicas.
type leaderNexus struct {
	handler    *remote.Handler
	isLinkFull func() bool
}

func (x *leaderNexus) Accept(t *target.Task) target.TaskNeeds {
	out, in := x.handler.TransferSizes(t.CDB, t.ExpOut, t.ExpIn)
	return target.TaskNeeds{Out: out, In: in}
}

func (x *leaderNexus) Execute(t *target.Task) {
	r, ok := t.State.(*remote.Task)
	if !ok {
		r = &remote.Task{Done: completeTask, IsLinkFull: x.isLinkFull}
		t.State = r
	}
	r.Owner, r.CDB, r.DataOut, r.InLen = t, t.CDB, t.DataOut, int(min(t.ExpIn, math.MaxInt32))
	x.handler.Execute(r)
}

// completeTask ends the iSCSI task that has carried a command of package remote.
func completeTask(r *remote.Task) {
	t := r.Owner.(*target.Task)
	t.Status, t.Sense, t.DataIn, t.Moved = r.Status, r.Sense, r.DataIn, int64(r.Moved)
	t.Flow = r.Flow()
	t.Done(t)
}

func (x *leaderNexus) Cancel(*target.Task) {}

// Manage refuses all task management functions. Between nodes only whole sessions end, after their commands have
// finished (invariant 4, dead writes stay dead).
func (x *leaderNexus) Manage(target.Management) (target.Response, []any, func(func(target.Response))) {
	return target.FunctionNotSupported, nil, nil
}

func (x *leaderNexus) Unit(target.LUN) any { return nil }

func (x *leaderNexus) End(error) { x.handler.End() }

// Provider decides about all logins at the target server: those of hosts, and those of other nodes.
type Provider struct {
	Hosts *Registry
	Peers *NodeTarget // nil on a witness
	// Encrypts says that other nodes must use TLS.
	Encrypts bool
}

var _ target.Provider = Provider{}

// Credentials returns the CHAP credentials that a login needs, or refuses the login. A login to this node's replicas
// needs the secrets of the cluster. The Registry decides about the logins of hosts.
func (p Provider) Credentials(l target.Login) (iscsi.Auth, error) {
	if err := p.checkTransport(l); err != nil {
		return iscsi.Auth{}, err
	}
	if p.Peers != nil && p.Peers.is(l.Target) {
		return p.Peers.auth, nil
	}
	if IsNodeTarget(l.Target) {
		return iscsi.Auth{}, errOtherNode
	}
	if strings.EqualFold(l.Target, SourceTarget) {
		return iscsi.Auth{}, sourceResponse(l)
	}
	p.Hosts.noteAttempt(l)
	if l.Discovery {
		return p.Hosts.discoveryCredentials(l)
	}
	return p.Hosts.Credentials(l)
}

// Open opens the session of an authenticated login, either with this node's replicas or with the LUNs of a host.
func (p Provider) Open(l target.Login) (target.OpenResult, error) {
	if err := p.checkTransport(l); err != nil {
		return target.OpenResult{}, err
	}
	if p.Peers != nil && p.Peers.is(l.Target) {
		return p.Peers.open(l)
	}
	return p.Hosts.Open(l)
}

// Discover returns the targets that a host may use. It never lists the target for this node's replicas.
func (p Provider) Discover(l target.Login) []target.Discovered { return p.Hosts.Discover(l) }
