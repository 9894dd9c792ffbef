// Package guest tests a cluster of real daemons with Linux machines as hosts. They use the kernel's iSCSI initiator
// with dm-multipath, and its NFS client with default options, while leaders die under load.
//
// The machines run user-mode Linux (Debian's package user-mode-linux), a Linux kernel that is an ordinary process,
// starts within seconds and needs no virtualisation. Their root file system is made from Debian's packages once, and
// kept in the user's cache directory. Each test starts its own binary again in new network, mount and process
// namespaces. There it has a bridge, a namespace for each node, in which the daemon has the addresses and ports of a
// real installation, and a tap device for each machine. So the daemons move and announce a real virtual address, a
// node's cable can be pulled, and nothing is left when the test ends. All this needs root.
//
// The directory inside has the program that runs in the machines. The tests send it commands by HTTP over the bridge.
// Cables are only pulled between the nodes and the bridge, so that this channel always works.
//
// Each guest is pinned to one processor, which makes it up to five times faster. A preloaded library
// (systemtest/rig/uml/preload) lets its kernel run on processors with AMX.
package guest
