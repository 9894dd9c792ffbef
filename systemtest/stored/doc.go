// Package stored proves that what any release has stored opens whole in this program. It needs no root, no other
// program and no git history.
//
// Each archive in testdata is a small site that a release's own program has written: the nodes' configuration files,
// state directories and pools, a copy of the catalog, a repository of backups, and a manifest of what hosts must read.
// An archive is written once and never changed, since users cannot write their data again either. This command adds
// one:
//
//	go test ./systemtest/stored -run TestWriteSite -release COMMIT [-killed] [-upgrade-to COMMIT]
//
// A site opens in any directory, because its paths begin with /proc/self/cwd. It keeps its loopback addresses, because
// nodes cannot all change theirs at once. It has no schedule and nothing that expires, so it opens on any date.
//
// Each site has a stale replica, and a pool on the image of a block device. Some were killed, and one has an unfinished
// upgrade. The test reads their volumes, files, snapshots, clones and backups before and after `cluster upgrade
// finish`. Then it writes, restarts and scrubs, and corrupts blocks that only the stored checksums can reveal. It also
// restores the catalog's copy, and the whole site from its repository. Encrypted disks are left out, because they need
// root.
package stored
