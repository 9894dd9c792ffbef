// Package schedule decides when snapshots are due, and which of them are kept. It is pure: callers pass the present
// time, and all that it knows of a snapshot is its time.
//
// A schedule follows the clocks of its time zone. So each day there has one daily snapshot, also when summer time
// begins or ends. The rules of Keep are those of Proxmox's prune-backups.
package schedule

import _ "time/tzdata" // for the local time of a small machine, which may have no time zones of its own
