// Package controller decides, on the Raft leader, about all replicated volumes. A new leader takes over: it commits a
// new epoch, and fences the nodes that hold replicas, so that they refuse every earlier leader. It removes from the
// in-sync sets the replicas that it could not fence, and opens a mirror for each volume, which serves the hosts.
// Later it brings absent replicas back, creates and deletes replicas, and hands the leadership over when another node
// could serve more volumes. Invariants 6-8, 14, 15, 17 and 19 of docs/dev/INVARIANTS.md apply to it.
//
// Core makes the decisions. It has no clock, I/O, goroutine or randomness: Step is given the time and an Event, and
// returns the Effects to carry out, in order. Controller is the thin shell around Core: it owns the goroutines, the
// sessions with the nodes, and the mirrors.
//
// Some words are used throughout the package:
//
//   - An epoch is the number of a take-over. It lasts for as long as this node leads under that number.
//   - The fence is the first exchange with a node under a new epoch. After it, the node and its pools obey only the
//     leader with this epoch; they are fenced. Fencing is what prevents a split brain.
//   - A member is a replica in the in-sync set of a volume: by the catalog, it has every acknowledged write. It is
//     stale if it may lack some after all, for example because its disk was put back to an earlier state.
//   - A write-intent bit is a durable note that a region of the volume may differ between replicas. These bits have
//     ascending sequence numbers.
//   - A lineage is a history of a volume. Volume force begins a new one, and replicas of other lineages are foreign.
//   - A snapshot point is an instant at which replicas keep their content; a snapshot is a point that the catalog
//     lists.
//   - The view is the newest state of the catalog that is applied on this node. A place is a pool on a node.
//
// DESIGN.md argues why all this is safe, and goes through the crashes and interleavings that were considered.
package controller
