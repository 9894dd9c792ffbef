package cluster

import (
	"errors"

	"github.com/pmsapp/pmsapp/internal/fault"
)

// These are the errors of this package. Methods that propose a command also return the errors of package catalog.
var (
	// ErrNotLeader is returned when this node is not the Raft leader. Nothing was proposed.
	ErrNotLeader = fault.New(fault.NoLeader, "this node does not lead", "repeat the command in a few seconds")
	// ErrNoLeader is returned when this node knows no leader, or cannot reach the leader.
	ErrNoLeader = fault.New(fault.NoLeader, "there is no leader", "repeat the command in a few seconds")
	// ErrUnknown is returned when this node cannot tell whether a proposal was committed, or will be.
	ErrUnknown = fault.New(fault.NoLeader, "the outcome of the proposal is unknown",
		"repeat the command in a few seconds")
	// ErrNoCluster is returned when the state directory belongs to no cluster yet. Call Init or Join first.
	ErrNoCluster = errors.New("this machine belongs to no cluster yet")
	// ErrMember is returned by Init and Join when the state directory belongs to a cluster already.
	ErrMember = errors.New("this machine belongs to a cluster already")
	// ErrInUse is returned when another process has the catalog open.
	ErrInUse = errors.New("the catalog is in use by another process")
	// ErrCorrupt is returned when the catalog or the identity on disk is corrupt.
	ErrCorrupt = errors.New("damaged")
	// ErrBackup is returned when a file is not a usable backup of a catalog.
	ErrBackup = errors.New("no backup of a catalog")
	// ErrToken is returned when a text is not a join token, or when the cluster refused the token.
	ErrToken = errors.New("the join token was refused")
	// errNameTaken is the ErrToken for a machine that wants the name of another node. The token stays valid.
	errNameTaken = fault.With(fault.NameTaken, "name", ErrToken)
	// ErrRemoved is returned when this node was removed from the cluster.
	ErrRemoved = errors.New("this node was removed from the cluster")
	// ErrReplaced is returned when another machine has taken over this node's name or its pools.
	ErrReplaced = errors.New("another machine has taken this one's place")
	// ErrCopied is returned when another running process has this machine's identity. The error's text says at which
	// address, and what the admin can do.
	ErrCopied = errors.New("this machine is a copy of a node that runs")
	// ErrPoolCopied is returned when a pool of this machine is a copy of a pool that another node has open.
	ErrPoolCopied = errors.New("a pool of this machine is a copy")
	// ErrDiskHangs is returned when the disk with the catalog did not answer for longer than an election takes
	// (invariant 19).
	ErrDiskHangs = errors.New("the catalog's disk hangs")
	// ErrStalled is returned while a write to the catalog has been pending for seconds, or the last ones were.
	ErrStalled = errors.New("the writes to the catalog have stalled")
	// ErrTermNotSaved is returned when the disk with the catalog has refused to store a new term of Raft.
	ErrTermNotSaved = errors.New("this node cannot vote, because the disk of its state directory takes no writes")
	// ErrLogNotSaved is returned when the disk with the catalog has refused entries that this leader has sent already.
	ErrLogNotSaved = errors.New("this node cannot lead, because the disk of its state directory takes no writes")
	// ErrLogPositionLost is returned when the Raft log on disk lacks the entry that Raft, in memory, takes for its last
	// one. Only a restart of the process helps.
	ErrLogPositionLost = errors.New("this node has lost its place in the catalog's log, and has to start again")
	// ErrNoState is returned when the state directory does not have this node's files any more. The node keeps using
	// the files that it has open, but its next start will not find them.
	ErrNoState = errors.New("the node's files are not in its state directory any more")
	// ErrCall is returned when a call to another node failed. The error's text says why.
	ErrCall = errors.New("the call to another node failed")
	// ErrUnknownCA is returned when the other end of a connection has no certificate of a CA that this node knows.
	// Either it belongs to another cluster, or the cluster's keys were changed and this node did not get the new ones.
	ErrUnknownCA = errors.New("not a node of this cluster, or one that has newer keys than this machine")
	// ErrClosed is returned after Close.
	ErrClosed = errors.New("closed")
)
