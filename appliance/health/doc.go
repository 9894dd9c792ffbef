// Package health evaluates the health of a cluster. It reports which I/O has stopped and what is wrong, and predicts
// what would happen if a node died, or if an admin removed a node or a replica.
//
// All its answers are functions of Facts, which package admin gathers. The package has no clock, starts no goroutine
// and does no I/O, so a test describes a state and reads the answer. DESIGN.md tells more.
//
//	warning       defines each kind of warning, with its text and its remedy
//	capacity      judges pools that are full or filling up, and advises how to free space
//	backupstatus  tells how well the volumes are protected by backups, and finds the warnings about them
//	unattended    decides which cautions delay an unattended restart, such as one by apt
//	repair        says where a repair stands: its steps, the next one, and whether it is done
//	protection    has the checklist of what protects the data
package health
