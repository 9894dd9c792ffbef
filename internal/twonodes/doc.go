// Package twonodes decides when one of two nodes becomes the only Raft voter: either planned, while the other is in
// maintenance (votes.go), or because an admin says that the other is dead (force_quorum.go). It also decides which
// survivor of a larger cluster begins a new one (survivors.go, new_cluster.go). It has no clock and no I/O. Package
// cluster carries the decisions out, and DESIGN.md argues why they are safe.
package twonodes
