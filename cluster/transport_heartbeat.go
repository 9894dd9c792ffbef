package cluster

import (
	"time"

	"github.com/hashicorp/raft"
)

// hashicorp/raft offers a handler that processes heartbeats on the goroutine of their connection. It changes the term
// and the role while Raft's main loop relies on them, so it is never called. See DESIGN.md, "One goroutine changes
// Raft's state".

// SetHeartbeatHandler ignores Raft's handler, and installs the transport's own.
func (t *watchedTransport) SetHeartbeatHandler(func(raft.RPC)) {
	t.NetworkTransport.SetHeartbeatHandler(t.handleHeartbeat)
}

// handleHeartbeat answers a heartbeat without waiting for Raft's main loop, which may be waiting for the disk. It only
// reads Raft's state. A heartbeat of a newer term is left to the main loop, which has to store that term first.
func (t *watchedTransport) handleHeartbeat(rpc raft.RPC) {
	t.recordRequest(rpc.Command)

	heartbeat, r := rpc.Command.(*raft.AppendEntriesRequest), t.raft.Load()
	if r == nil || r.State() == raft.Shutdown || heartbeat.Term > r.CurrentTerm() {
		select {
		case t.heartbeats <- rpc:
		case <-t.over:
		}

		return
	}

	term := r.CurrentTerm()
	if heartbeat.Term == term {
		t.forwardAnsweredHeartbeat(heartbeat)
	}

	rpc.Respond(&raft.AppendEntriesResponse{ProtocolVersion: raft.ProtocolVersionMax,
		Term: term, LastLog: r.LastIndex(), Success: heartbeat.Term == term}, nil)
}

// forwardAnsweredHeartbeat lets the main loop know that its leader lives. One waiting heartbeat is enough for that.
func (t *watchedTransport) forwardAnsweredHeartbeat(heartbeat *raft.AppendEntriesRequest) {
	now := time.Now()
	t.lastHeartbeat.Store(&now)

	select {
	case t.heartbeats <- raft.RPC{Command: heartbeat, RespChan: make(chan raft.RPCResponse, 1)}:
	default:
	}
}

// lastContact is Raft's LastContact, but includes the heartbeats that the main loop has not seen.
func (t *watchedTransport) lastContact() time.Time {
	last := t.raft.Load().LastContact()
	if answered := t.lastHeartbeat.Load(); answered != nil && answered.After(last) {
		return *answered
	}

	return last
}
