// Package cheaphardware is the soak on cheap hardware. Two storage nodes with a hard disk each and a witness have 200
// volumes with a schedule. QEMU's own initiator is the host of eight guests. In each round the disks get much to do, a
// disk stalls, or a switch port loses packets.
//
// The test fails if a guest gets an error or its I/O never resumes, if it reads anything but what it has written last,
// or if a replica leaves its in-sync set without a fault of its own node.
//
// A faulty switch port counts as a fault of the nodes at both ends of the link. The test also fails if the replicas do
// not get in sync after a round, or if the scrub at the end finds that they differ.
//
// The disks are simulated, and limited to 150 write IOPS and 100 MB/s. The kinds of rounds are flood, schedule, and a
// disk that stalls, a port that loses packets or one that drops jumbo frames: stall-, lossy- and narrow-, each with
// leader or follower.
//
// The verdict does not depend on the speed of the machine. Disks and catalogs are in memory, and Raft's timeouts are
// 2 s. If the test machine stalls a process for a second, the test counts that as a fault of all nodes, which excuses a
// replica that leaves its set, and the log says so.
//
// `make cheap` (as root) runs five rounds, and TURN decides whether each fault hits the leader or the follower. To save
// time, it lifts the disks' speed limit if replicas are still out of sync 10 s after a round.
// `make soak PROFILE=cheap N=100` runs rounds of random kinds, and keeps the limit for two minutes after a round.
package cheaphardware
