// Package replication keeps volumes on several nodes. These are its parts:
//
//	peer       defines the commands that a leader sends to nodes with replicas, and the answers
//	replica    keeps a node's pools and replicas: superblocks, marks, epochs, fencing
//	poolfs     keeps the files of a pool on a block device
//	undo       keeps the old bytes of a replica that snapshots need
//	snapshot   reads snapshots, and restores a volume to one
//	initiator  is an iSCSI initiator
//	remote     carries the commands of peer over iSCSI, at both ends
//	mirror     serves one volume: orders and acknowledges writes, and brings replicas up to date
//	throttle   limits how fast all resyncs and scrubs together may copy
//	diskqueue  tells a disk with a long queue from one that hangs, and paces our own work on each disk
//	place      says where a new replica may go
//	distant    runs the mirror of a volume on another node than the leader
//	controller decides about all volumes on the leader: take-over, serving, hand-over
//
// See docs/dev/ARCHITECTURE.md for the invariants; comments here cite them by number.
package replication
