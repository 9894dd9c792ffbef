// Package rotsim simulates a volume whose blocks rot on one replica, while nodes lose their power, and an admin makes
// snapshots and rolls back to them. It runs the product's controller, mirror, replicas, checksums and undo logs in
// virtual time. Only the disks, the network and Raft are models. DESIGN.md has the rules that are checked.
package rotsim
