package cluster

import (
	"time"

	"github.com/hashicorp/raft"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// nominationTimeout is how long a leader that exits waits for a successor to accept. Its heartbeats go on meanwhile,
// and delay an ordinary election.
const nominationTimeout = 200 * time.Millisecond

// nominateSuccessor has another node stand for election now, so that the others need not wait for their heartbeat
// timeouts. It sends the TimeoutNow request itself, because Raft's own transfer needs the goroutine that may be waiting
// for the disk. The caller must end this node's part in Raft afterwards.
func (c *Cluster) nominateSuccessor() {
	request := raft.TimeoutNowRequest{
		ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(c.Self().String()),
	}
	successors := c.successors()

	done := make(chan struct{})
	go func() { // ends at the latest when Raft's connections are closed
		defer close(done)
		for _, s := range successors {
			if c.transport.TimeoutNow(s.ID, s.Address, &request, &raft.TimeoutNowResponse{}) == nil {
				return
			}
		}
	}()

	select {
	case <-done:
	case <-time.After(nominationTimeout):
	}
}

// successors returns the storage nodes that could be elected without this leader's vote. It returns none if this node
// may have been deposed, because Raft obeys a TimeoutNow request of any term.
func (c *Cluster) successors() (all []raft.Server) {
	if c.raft.State() != raft.Leader || c.transport.highestTerm() > c.raft.CurrentTerm() {
		return nil
	}

	f := c.raft.GetConfiguration()
	if f.Error() != nil {
		return nil
	}

	nodes := c.State().Nodes
	voters, answering := 0, 0
	for _, s := range f.Configuration().Servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++

		id, err := ids.Parse(string(s.ID))
		if err != nil || ids.Node(id) == c.Self() || c.transport.silentFor(s.ID) > c.cfg.HeartbeatTimeout {
			continue
		}
		answering++

		if !nodes[ids.Node(id)].Witness {
			all = append(all, s)
		}
	}

	if answering <= voters/2 {
		return nil
	}
	return all
}
