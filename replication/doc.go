// Package replication keeps volumes on several nodes. These are its parts:
//
//	peer            defines the commands that a leader sends to nodes with replicas, and the responses
//	peer/model      models the out-of-sync records of a replica, for tests and simulations
//	peer/peertest   has what the models of nodes in several tests share
//	replica         keeps a node's pools and replicas: superblocks, write-intent bitmaps, epochs, fencing
//	poolfs          keeps the files of a pool on a block device
//	poolfs/gpt      encodes and recognizes the partition table of such a device
//	undo            keeps the old bytes of a replica that snapshots need (copy-on-write)
//	snapshot        reads snapshots, for hosts, backups and rollbacks; scrubs them; copies them between replicas
//	initiator       is an iSCSI initiator
//	remote          carries the commands of peer over iSCSI, at both ends
//	mirror          serves one volume: orders and acknowledges writes, resyncs replicas, does read repair
//	throttle        limits how fast all resyncs and scrubs together may copy
//	diskqueue       distinguishes a disk with a long queue from one that hangs, and paces background work on each disk
//	placement       plans which pools get replicas
//	spaceclaim      calculates how much of a pool's free space is promised to work that is under way
//	delegation      runs the mirror of a volume on another node than the leader
//	controller      decides about all volumes on the leader: take-over, serving, hand-over
//
// See docs/dev/INVARIANTS.md for the invariants; comments here cite them by number.
package replication
