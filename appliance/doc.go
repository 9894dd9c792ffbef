// Package appliance runs a node: its start, its time as the leader, the hand-over, and its shutdown. Read run.go first,
// from top to bottom, then the phases in start.go, and what the leader does in leader.go. loops.go runs the work in
// the background, which the subjects add to a subject.Registry. subjects.go connects the subjects with the node and
// with each other, and subject_*.go have the adapters for that. This package and the layers below it are the core.
// extension.go says how backups, the standby and imports join it.
//
// The files with the prefixes start, leader, shutdown and sockets belong to these parts. mirror_open.go opens the
// mirrors of volumes, replica_login.go opens sessions with replicas, and rpc_handlers.go handles the calls of other
// nodes. Most other files connect one package with the node.
//
// # The map
//
// A folder imports only folders of the layers below its own, so no subject imports another one. TestImports checks
// that. The package comment of each folder names the packages in it.
//
// The entry points are at the top:
//
//	cli            the command line, and the demo
//	setup          makes a machine a node, by a set-up page or by init and join
//
// The extensions use the core, which imports none of them:
//
//	extensions     lists them, and connects them with the core
//	backup         repositories, backups of volumes, and the restore of a site
//	standby        keeps a copy of the site at another one, and lets the two change their roles
//	uploads        imports disk images into new volumes, and files into shares
//
// Below this package, one package may use all subjects:
//
//	admin          gathers the facts for the status, and has the calls that span subjects; its packages luns and
//	               shareadmin decide which hosts may use a volume
//
// A subject is a subsystem with its own API calls, background loops and long-running tasks. These are the subjects:
//
//	access         users, roles, tokens, sessions, the audit log, and the certificate of the API
//	catalogbackup  backups of the catalog alone
//	hosts          the servers for hosts: iSCSI targets, NFS, SCSI reservations, and the floating addresses
//	monitor        the list of tasks, I/O figures, events, mails, the history, and the support bundle
//	network        the links between nodes
//	nodes          joining, maintenance, drills, timeouts, upgrades, shutdowns and removal; systemd and the UPS
//	schedules      the schedules for snapshots
//	storage        disks, pools, their space and classes, and replacements
//	volumes        volumes, their replicas, snapshots and clones, and the trash
//
// All subjects can use these, each of which is a layer of its own:
//
//	site           describes a whole site in a file, and restores it from there, for backups and the standby
//	settings       the table of the settings of volumes, hosts and the cluster
//	change         turns a call into commands of the catalog, and judges what they would harm
//
// They can use these, too:
//
//	health         judges facts: the headline, the warnings, and whether a node may fail, restart or hand over now
//	base           the background loop, the time, the event log, and the type of a task
//	web            the web interface, which is a client of the API
//
// The lowest layer defines the node's interfaces to the outside:
//
//	api            the REST interface: its types, the declaration of each call, its server and its client
//	config         the configuration file of a node
//
// # Who answers which question
//
//   - May this node fail, restart or hand over now? health.Readiness.
//   - Which settings are there, and does a clone or a restored site get them? The table in package settings.
//   - Which long work is going on? monitor.TaskList, to which each subject gives a task.Source.
//   - How does something run in the background, and does this node lead? base.Loop and base.Leads.
//   - How far is a repair, and which step is next? health/repair.
//   - What is wrong with the cluster? The rules in health, and their rows in health/warning.
//
// "Where a change goes" in admin/DESIGN.md lists the files for a new command, setting, task, warning or loop.
package appliance
