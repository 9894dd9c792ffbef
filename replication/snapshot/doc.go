// Package snapshot reads a snapshot of a volume from the replicas that have all of it. Hosts can read it as a device;
// backups and rollbacks read it in ranges. The package also scrubs snapshots, and copies them to replicas that have
// missed them.
//
// A snapshot is the content of a volume at one instant, the snapshot point, which replicas preserve by copy-on-write.
// All replicas that have a complete point have the same bytes for it, for ever, whether they are in sync or not
// (replication/undo/DESIGN.md). So if a node cannot read some bytes, another node can be asked for them, and no read
// has to wait for a write. Even a leader that was deposed and has not noticed it reads the right bytes. But by then the
// snapshot may have been deleted, or other hosts may be allowed to read it. So a response is given only after the
// volume's mirror has confirmed that this node still leads (invariant 11 of docs/dev/INVARIANTS.md, no stale
// answers).
//
// A Device costs nothing while nobody reads it: it has no goroutine, session or file of its own.
package snapshot
