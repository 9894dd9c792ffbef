// Package config has the configuration file of a node: its settings, their defaults, and the rules for their values.
// docs/pmsapp.example.toml has the same settings with their defaults, and a test compares the two.
package config

import (
	"errors"
	"log/slog"
	"time"
)

// These are the errors of this package.
var (
	// ErrUnknownKey is returned for a key that the file cannot have.
	ErrUnknownKey = errors.New("unknown key")
	// ErrInvalid is returned for a value that is not allowed.
	ErrInvalid = errors.New("invalid configuration")
)

// Config is the content of the file. Settings that can change while the node runs are in Reloadable.
type Config struct {
	// Name is the name of the node, unique in the cluster: 1 to 63 letters, digits and hyphens. If it is empty, the
	// node takes the host's name.
	Name string `toml:"name" json:"Name"`
	// State is the directory for the catalog, and for the node's keys and tokens.
	State string `toml:"state" json:"State"`
	// Pools are directories and block devices that hold replicas. A witness has none. An empty directory or a blank
	// device becomes a pool at the first start.
	Pools []string `toml:"pools" json:"Pools"`
	// PoolClasses maps the paths of pools to their classes. An entry overrides the detected class, but not a class that
	// an admin has set by the CLI or the API.
	PoolClasses map[string]string `toml:"pool_classes" json:"PoolClasses"`
	// PoolSizes maps the paths of directories to the sizes that they get when they become pools.
	PoolSizes map[string]string `toml:"pool_sizes" json:"PoolSizes,omitempty"`
	// ReadCache is how much of the machine's memory a leader may use for blocks that it has read from its own
	// replicas, in percent: 0 (none) to 80.
	ReadCache int     `toml:"read_cache" json:"ReadCache"`
	Address   Address `toml:"address" json:"Address"`
	API       API     `toml:"api" json:"API"`
	Virtual   Virtual `toml:"virtual" json:"Virtual"`
	Backup    Backup  `toml:"backup" json:"Backup"`
	UPS       UPS     `toml:"ups" json:"UPS"`
	Reloadable
}

// Address has the addresses on which this node listens. Each has the form host:port, with a host that the other nodes
// can reach.
type Address struct {
	// Cluster is for other nodes: Raft, gossip (TCP and UDP) and forwarded calls.
	Cluster string `toml:"cluster" json:"Cluster"`
	// API is for admins: the REST interface over TLS.
	API string `toml:"api" json:"API"`
	// Portal is for iSCSI hosts.
	Portal string `toml:"portal" json:"Portal"`
	// PeerPortal is for iSCSI sessions of other nodes. If it is empty, they use Portal.
	PeerPortal string `toml:"peer_portal" json:"PeerPortal"`
	// Links has this node's addresses on cables that lead directly to other nodes, the preferred one first. Each is in
	// CIDR notation, without a port, as in "10.10.12.1/24". Two nodes use a cable if each has one of these addresses in
	// the same subnet.
	Links []string `toml:"links" json:"Links"`
	// NFS is for clients of shares: NFS over TCP, and MOUNT over TCP and UDP. The usual port is 2049. Empty: the node
	// serves no shares.
	NFS string `toml:"nfs" json:"NFS"`
	// Portmap is for a portmapper, by which clients find the port of NFS. It uses TCP and UDP, and clients expect it
	// at port 111. Empty: there is none.
	Portmap string `toml:"portmap" json:"Portmap"`
}

// Peers returns the portal for iSCSI sessions of other nodes.
func (a Address) Peers() string {
	if a.PeerPortal == "" {
		return a.Portal
	}
	return a.PeerPortal
}

// Virtual is the address that follows the leader. It must be the same on every node. If Portal is empty, there is
// none.
type Virtual struct {
	// Portal is the address with the port for iSCSI, host:port.
	Portal string `toml:"portal" json:"Portal"`
	// Former is the previous virtual address, without a port, after the address was changed. The leader holds it in
	// addition to the new address, until all hosts use the new one. It is not advertised.
	Former string `toml:"former" json:"Former"`
	// Prefix is the length of the network's prefix in bits, 1 to 32.
	Prefix int `toml:"prefix" json:"Prefix"`
	// Interface is the network interface that gets the address while this node leads. If it is empty, the address is
	// already on the machine (loopback), and the leader only listens on it.
	Interface string `toml:"interface" json:"Interface"`
	// Lifetime is how long the virtual address stays on the interface if the node hangs: 2 s to 60 s, in whole seconds.
	Lifetime time.Duration `toml:"lifetime" json:"Lifetime"`
}

// Backup says where this node copies its daily backups of the catalog to. The node also keeps the newest backups in its
// state directory.
type Backup struct {
	// Directory is a directory on another disk or another machine. It must exist. Empty: none.
	Directory string `toml:"directory" json:"Directory"`
	// URL is the address of a web server that accepts the catalog backups by HTTP PUT. Only the leader uploads them.
	// Empty: none.
	URL string `toml:"url" json:"URL"`
}

// UPS is the uninterruptible power supply of this machine.
type UPS struct {
	// Name is the name of the UPS in the form that NUT uses, UPS@HOST. Empty: there is no UPS.
	Name string `toml:"name" json:"Name"`
	// User is the user of NUT's server (upsd.users) by which this node logs in, and PasswordFile is a file with the
	// password. NUT's server then waits for this node before it switches the UPS off. If both are empty, the node does
	// not log in.
	User         string `toml:"user" json:"User"`
	PasswordFile string `toml:"password_file" json:"PasswordFile"`
	// Feeds says what loses its power when the UPS runs out: "cluster" or "node".
	Feeds string `toml:"feeds" json:"Feeds"`
	// Wait is how long hosts may take to shut down after the battery is low: 0 to 30 min. The node waits less if NUT
	// announces that it will switch the UPS off.
	Wait time.Duration `toml:"wait" json:"Wait"`
}

// Reloadable has the settings that a running node applies when it reads a changed file again (SIGHUP).
type Reloadable struct {
	Log      Log      `toml:"log" json:"Log"`
	Timeouts Timeouts `toml:"timeouts" json:"Timeouts"`
	Volumes  Volumes  `toml:"volumes" json:"Volumes"`
	Scrub    Scrub    `toml:"scrub" json:"Scrub"`
	Resync   Resync   `toml:"resync" json:"Resync"`
}

// Resync limits how much resyncs and scrubs may slow down hosts. The values in the leader's configuration file apply.
type Resync struct {
	// GuestP99 is the p99 latency of hosts' I/O, over all volumes, above which resyncs and scrubs are slowed down: 1
	// ms to 10 s.
	GuestP99 time.Duration `toml:"guest_p99" json:"GuestP99"`
	// Floor is the bandwidth that resyncs and scrubs may use however slow hosts' I/O is: 1 to 10000 MiB per second.
	Floor int64 `toml:"floor" json:"Floor"`
}

// Volumes sets how long the trash keeps volumes, and how far pools may be over-provisioned. The values in the leader's
// configuration file apply, so these settings should be the same on every node.
type Volumes struct {
	// TrashKeep is how long a deleted volume can be restored: 0 (not at all), or 1 s to 8760 h, in whole seconds. The
	// countdown runs only while the cluster has a leader.
	TrashKeep time.Duration `toml:"trash_keep" json:"TrashKeep"`
	// OverSubscription is how many times its own size a pool may provision to volumes (thin provisioning). It is 0 (no
	// limit), or 0.1 to 1000. A volume counts with its full size, but a volume in the trash counts only with the space
	// that it uses. The cluster-wide setting overrides this value.
	OverSubscription float64 `toml:"over_subscription" json:"OverSubscription"`
}

// Scrub says how often, and how fast, the data of volumes is read and compared.
type Scrub struct {
	// Interval is the time between two scrubs of a volume: 0 (only by command), or 1 h to 8760 h.
	Interval time.Duration `toml:"interval" json:"Interval"`
	// Rate is how many MiB of a volume are read per second, 1 to 10000.
	Rate int64 `toml:"rate" json:"Rate"`
}

// Log says what is logged to standard error.
type Log struct {
	Level  slog.Level `toml:"level" json:"Level"`   // debug, info, warn or error
	Format string     `toml:"format" json:"Format"` // text or json
}

// Timeouts contains the timeouts for held I/O, for iSCSI sessions with hosts and other nodes, and for Raft.
// INVARIANTS.md explains them under "Timeouts".
type Timeouts struct {
	// Hold is how long the I/O of an unavailable volume is held before connections are dropped: 10 s to 10 min. This
	// affects the connections of NFS clients, and those of iSCSI hosts that abort their SCSI commands.
	Hold time.Duration `toml:"hold_timeout" json:"Hold"`
	// SnapshotHold is how long hosts' writes may be held to take snapshots of several volumes at one instant: 100 ms
	// to 7 s. An attempt that takes longer is given up and repeated. The maximum is below the 8 s that VMFS allows for
	// an I/O.
	SnapshotHold time.Duration `toml:"snapshot_hold" json:"SnapshotHold"`
	// SlowWrite is the mean write latency at or above which a replica may be removed from the in-sync set. It is
	// removed only if its mean is also eight times that of every other replica. 10 ms to 10 s.
	SlowWrite time.Duration `toml:"slow_write" json:"SlowWrite"`

	// ReplaceAfter is how long a replica may be out of reach before a new one is made on another node with enough free
	// space: 0 (never), or 1 s to 720 h.
	ReplaceAfter time.Duration `toml:"replace_after" json:"ReplaceAfter"`

	Hosts   HostTimeouts    `toml:"hosts" json:"Hosts"`
	Peers   PeerTimeouts    `toml:"peers" json:"Peers"`
	Cluster ClusterTimeouts `toml:"cluster" json:"Cluster"`
}

// HostTimeouts are the timeouts of the iSCSI target towards hosts.
type HostTimeouts struct {
	Login time.Duration `toml:"login_timeout" json:"Login"` // how long a login may take; 1 s to 60 s
	// How long a host may take to log out after it was asked to; 0 to 60 s.
	Logout time.Duration `toml:"logout_timeout" json:"Logout"`
	// NoopInterval is how long a host may be silent before the target probes it: 0 (it never does), or 1 s to 60 s.
	NoopInterval time.Duration `toml:"noop_interval" json:"NoopInterval"`
	// NoopTimeout is how long the host may take to answer the probe, or its session is dropped: 1 s to 60 s.
	NoopTimeout time.Duration `toml:"noop_timeout" json:"NoopTimeout"`
	// Recovery is how long a host with SCSI commands in flight may send nothing: 1 s to 120 s.
	Recovery time.Duration `toml:"recovery_timeout" json:"Recovery"`
}

// PeerTimeouts are the timeouts of the leader's iSCSI sessions with other nodes.
type PeerTimeouts struct {
	// How long connecting, logging in and fencing may take together; 100 ms to 60 s.
	Login  time.Duration `toml:"login_timeout" json:"Login"`
	Logout time.Duration `toml:"logout_timeout" json:"Logout"` // how long a logout may take; 100 ms to 60 s
	// How long a session may be silent before the node is probed; 100 ms to 60 s.
	NoopInterval time.Duration `toml:"noop_interval" json:"NoopInterval"`
	// NoopTimeout is how long the node may take to answer the probe, or the session is dead: 100 ms to 60 s.
	NoopTimeout time.Duration `toml:"noop_timeout" json:"NoopTimeout"`
	// Recovery is how long a session with SCSI commands in flight may carry no traffic: 500 ms to 120 s.
	Recovery time.Duration `toml:"recovery_timeout" json:"Recovery"`
}

// ClusterTimeouts are the timeouts of Raft and gossip. They must be the same on every node, and a change needs a
// restart.
type ClusterTimeouts struct {
	// Heartbeat is how long a leader may be silent before a follower begins an election: 100 ms to 10 s.
	Heartbeat time.Duration `toml:"heartbeat_timeout" json:"Heartbeat"`
	// Election is how long a Raft candidate waits for votes. It is at least heartbeat_timeout, and at most 10 s.
	Election time.Duration `toml:"election_timeout" json:"Election"`
	// Lease is how long a leader may be without a quorum before it gives up the leadership (Raft's leader lease), and
	// how long the others wait after its process has died: 50 ms to heartbeat_timeout.
	Lease time.Duration `toml:"lease_timeout" json:"Lease"`
}

// Default returns the settings of an empty file.
func Default() Config {
	return Config{
		State: "/var/lib/pmsapp",
		Pools: []string{},

		ReadCache: 10,
		Address: Address{
			Cluster: "0.0.0.0:7460",
			API:     "0.0.0.0:7443",
			Portal:  "0.0.0.0:3260",
		},
		Virtual: Virtual{Prefix: 24, Lifetime: 5 * time.Second},
		UPS:     UPS{Feeds: FeedsCluster, Wait: time.Minute},
		Log:     Log{Level: slog.LevelInfo, Format: "text"},
		Volumes: Volumes{TrashKeep: 24 * time.Hour, OverSubscription: 2},
		Scrub:   Scrub{Interval: 7 * 24 * time.Hour, Rate: 64},
		Resync:  Resync{GuestP99: 30 * time.Millisecond, Floor: 8},
		Timeouts: Timeouts{
			Hold: 30 * time.Second, SnapshotHold: time.Second, SlowWrite: 100 * time.Millisecond,
			ReplaceAfter: 10 * time.Minute,
			Hosts: HostTimeouts{Login: 5 * time.Second, Logout: 15 * time.Second, NoopInterval: 15 * time.Second,
				NoopTimeout: 10 * time.Second, Recovery: 10 * time.Second},
			Peers: PeerTimeouts{Login: 2 * time.Second, Logout: 5 * time.Second, NoopInterval: time.Second,
				NoopTimeout: 2 * time.Second, Recovery: 3 * time.Second},
			Cluster: ClusterTimeouts{Heartbeat: 500 * time.Millisecond, Election: 500 * time.Millisecond,
				Lease: 300 * time.Millisecond},
		},
	}
}
