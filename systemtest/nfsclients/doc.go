// Package nfsclients tests the NFS server, with a share in memory behind it, with programs that others wrote: libnfs'
// and QEMU's tools, rpcinfo and showmount.
//
// The server uses the ports 111 and 2049 of 127.0.53.1, so the tests need root. The command in the folder serve offers
// such a share for trials by hand.
package nfsclients
