// Package fencesim simulates hosts that log in at nodes whose catalogs lag, while disks are rolled back, nodes restart
// and the quorum comes and goes. It runs the real catalog, and the real targets with their SCSI layer. Raft, the disks
// and the hosts are models. A seed determines the whole run, which checks both sides of the fence:
//
//   - A host that has booted after the last rollback is never refused for good, and reads by each path in the end.
//   - A host that has read before a rollback, and has run on, gets no data.
//
// Such a host begins no new session, because the cluster cannot tell that from a boot (docs/adr/reused-identities.md).
package fencesim
