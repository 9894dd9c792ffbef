// Package standby keeps a copy of a site at another one, and lets the two change their roles. The standby is an
// ordinary cluster. It pulls the differences between the primary's snapshots, and keeps each run as a recovery point.
// DESIGN.md argues why that is safe, and the files standby*.go of package catalog have the state.
//
// The files primary_*.go answer the calls of the standby, and demote the primary. stream.go has the format in which
// changes travel. pair.go makes a site the standby. The files run*.go ask for cuts, decide what is copied, and make and
// prune recovery points, and copy*.go write one volume. promote*.go make the standby the primary. guests.go shows
// recovery points as runs of backups. status.go and warnings.go report all that, and waiting_hosts.go remembers who has
// tried to reach a suspended export.
package standby
