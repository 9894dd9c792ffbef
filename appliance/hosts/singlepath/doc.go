// Package singlepath helps hosts that have no path to the node that serves their volume.
//
// An admin may give a volume to another node than the leader if its hosts use the portals of all nodes. But nothing
// proves that they do: QEMU, for example, logs in at one address, whatever discovery tells it. Such a host reaches only
// the leader, whose unit stands by and answers NOT READY. That means an I/O error in the guest, or a disk that cannot
// be opened.
//
// So before the leader's unit says NOT READY, it asks the Postponer. The Postponer has the command postponed, and finds
// out at which nodes the host has sessions:
//
//   - A host that has a session with the server gets NOT READY after all. That is how multipath learns which path to
//     use. It costs the host one exchange between the nodes, once in a few seconds.
//   - A host without one has a second to log in there. After that the volume is recalled to the leader, and the
//     postponed commands are carried out. The host has seen only a delay.
//   - A volume is not recalled if another host has a session with the server and none with the leader that the
//     volume's reservation admits. That would turn one host's delay into errors of a host that is working.
//
// The controller moves the volume, and keeps it at the leader for as long as a host has no session with the preferred
// node ("Other nodes that serve volumes" in replication/controller/DESIGN.md). Nothing here concerns the safety of
// data: a recall is an ordinary move, and a postponed command has not begun.
//
// Once the cluster relays logins, this package is not needed for logins to an exported volume at a floating address. It
// is still needed for mapped LUNs, and for hosts at the leader's own portal.
//
// Hosts are told apart by their iSCSI names. So QEMU counts as having multipath if another initiator of the same name
// has a session with the server.
//
// paths.go finds out which hosts reach which nodes, decide.go has the rules, and postponer.go carries them out.
package singlepath
