// Package local runs a cluster of real daemons on this machine, with one process for each node. The nodes have the
// first addresses of a network within 127.0.0.0/8 that no other cluster uses, free ports, and directories below a
// common one. The demo and the system tests use it. It does not need root.
//
// The processes never outlive the program that has started them: Close ends them, and the kernel kills them if that
// program dies.
package local
