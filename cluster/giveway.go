package cluster

import (
	"errors"

	"github.com/hashicorp/raft"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// Raft has no call that makes a leader step down, or that keeps a voter from standing for election. So the transport of
// a node that gives way sends no requests. To Raft that is a network that loses messages, which it is made for. The
// node still answers the requests of others: it votes, and takes the entries of the next leader.

// errGivesWay is the error of Raft's requests while this node gives way.
var errGivesWay = errors.New("this node gives way to the others")

// GiveWay with true makes this node step down within LeaseTimeout if it leads. It is not elected, and refuses a
// transfer of the leadership, until GiveWay is called with false. The caller has to know that the others can elect a
// leader.
func (c *Cluster) GiveWay(on bool) { c.transport.givesWay.Store(on) }

// unlessGivingWay sends a request, or fails at once if this node gives way or its transport is paused.
func (t *watchedTransport) unlessGivingWay(send func() error) error {
	if t.givesWay.Load() || t.paused.Load() {
		return errGivesWay
	}
	return send()
}

// turnsDown answers a transfer of the leadership with an error if this node gives way, so that the leader stays or
// chooses another node. It tells whether it has answered the request.
func (t *watchedTransport) turnsDown(r raft.RPC) bool {
	if _, isTransfer := r.Command.(*raft.TimeoutNowRequest); !isTransfer || !t.givesWay.Load() {
		return false
	}
	r.Respond(&raft.TimeoutNowResponse{}, errGivesWay)
	return true
}

// Addresses returns the addresses of the servers in this node's newest Raft configuration. Unlike State, that is known
// before a leader was elected.
func (c *Cluster) Addresses() map[ids.Node]string {
	out := map[ids.Node]string{}
	f := c.raft.GetConfiguration()
	if f.Error() != nil {
		return out
	}
	for _, s := range f.Configuration().Servers {
		if id, err := ids.Parse(string(s.ID)); err == nil {
			out[ids.Node(id)] = string(s.Address)
		}
	}
	return out
}

// ProbeKeys returns the keys with which nodes sign the probes of their links, the present one first. It does not wait
// for the disk.
func (c *Cluster) ProbeKeys() (all [][]byte) {
	for _, k := range c.id.counting() {
		all = append(all, derive(k.Secret, "probes of links"))
	}
	return all
}
