// Package replica is a node's own part of the storage: its pools; the replicas in them; the write-intent bitmap of each
// replica; and the fence, with which the node refuses the commands of former leaders.
//
// Store is the entry point to all of these. It answers the fence of a new leader with a Session, which executes the
// leader's commands. A pool is a directory or a block device. It has a directory for each replica, with the data (a
// sparse file), the write-intent bitmap, and the checksums of the blocks. docs/dev/FORMATS.md draws the bytes, and
// DESIGN.md beside this file argues why the code is right. It has the map of the packages below this one. The
// comments name invariants by their numbers in docs/dev/INVARIANTS.md.
package replica
