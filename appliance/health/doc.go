// Package health judges a cluster: it says what has stopped, what is wrong, and what would happen if a node died or a
// command took something away.
//
// All its answers are functions of Facts, which package admin gathers. The package has no clock, starts no goroutine
// and does no I/O, so a test describes a state and reads the answer. DESIGN.md tells more.
//
//	warning       has a row for each kind of warning, with its text and its remedy
//	fullpool      has what is decided and said about pools that are full, or may become so
//	backupstatus  tells how well the volumes are protected by backups, and finds the warnings about them
//	unattended    says at which cautions a restart waits if nobody reads them
//	protection    has the checklist of what protects the data
package health
