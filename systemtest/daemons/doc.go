// Package daemons tests clusters of real daemons on this machine in the situations of a cluster's life: a full pool,
// replicas that are out of reach, a witness, a shutdown, a host at a node that does not serve, and others.
//
// The tests kill daemons by SIGKILL, so the page cache survives. What a real power cut loses is tested by the soak on
// simulated disks, and by the simulation. Those whose names have Device put the pools on loop devices, and need root.
package daemons
