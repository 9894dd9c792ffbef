// Package locality tests volumes that follow their guests, with daemons in network namespaces and with QEMU. It needs
// root.
//
// `make faults` injects a fault into each process, machine, disk, port and link, in four shapes of cluster, with QEMU
// on each host. While a fault lasts, the cluster must behave as the table in docs/FAILOVER.md says. A trial fails if a
// guest pauses for 8 s, or for 4 s when a machine dies. The trials named power come closest to their limit, because
// they wait for recovery_timeout. ONLY=cabled-switch selects trials.
package locality
