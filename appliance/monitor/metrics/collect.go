package metrics

import (
	"context"
	"log/slog"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Source supplies the node's state for a Prometheus scrape. The node's admin.Backend implements it. Its methods must
// return quickly.
type Source interface {
	// Status returns what pmsapp status shows, as this node sees it.
	Status(ctx context.Context) (api.Status, error)
	// Leading reports whether this node leads.
	Leading() bool
	// OwnDisks returns the disks of this node.
	OwnDisks() []api.NodeDisk
	// Credentials returns the tokens and certificates that are in use and expire, and the time by which they do.
	Credentials() (all []health.Credential, now time.Time)
}

// Handler returns the HTTP handler for Prometheus scrapes. The parameter name is the node's name, and the parameter
// version is the program's version.
func Handler(name string, n Source, io *Volumes, version string, log *slog.Logger) http.Handler {
	r := prometheus.NewRegistry()
	r.MustRegister(&collector{name: name, n: n, io: io, version: version}, collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	// The handler has no timeout, because that would buffer the whole response, which is megabytes with many volumes.
	// Collect has a timeout for the only call that can block.
	return promhttp.HandlerFor(r, promhttp.HandlerOpts{ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelWarn),
		ErrorHandling: promhttp.ContinueOnError, MaxRequestsInFlight: 4})
}

// scrapeLimit is Prometheus' default timeout for a scrape.
const scrapeLimit = 10 * time.Second

type collector struct {
	name    string
	n       Source
	io      *Volumes
	version string
}

func desc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("pmsapp_"+name, help, labels, nil)
}

var (
	build         = desc("build_info", "The program's version.", "version")
	named         = desc("cluster_info", "The id and the name of the cluster, if it has a name.", "id", "name")
	leads         = desc("node_leads", "Whether this node leads the cluster.", "node")
	epoch         = desc("epoch", "The number of the newest take-over that this node knows of.", "node")
	votes         = desc("cluster_votes", "Voting nodes that are there.")
	needed        = desc("cluster_votes_needed", "Voting nodes that must be there for the cluster to have a leader.")
	warnings      = desc("warnings", "What pmsapp status warns of.")
	warning       = desc("warning", "Warnings of a kind, as /usr/share/doc/pmsapp/EVENTS.md names it.", "kind")
	bound         = desc("virtual_address_bound", "Whether the leader holds the virtual address.")
	nodeUp        = desc("node_up", "Whether a node is there, as the leader sees it.", "node")
	inMaintenance = desc("node_maintenance", "Whether a node is in a maintenance that is not overdue.", "node")
	linkDown      = desc("link_down", "A link between two nodes that is down, as the leader sees it.", "from", "to",
		"from_address", "to_address")

	updatesPending   = desc("node_updates_pending", "Packages that an update of an appliance would install.", "node")
	updatesSecurity  = desc("node_security_updates_pending", "The pending updates that are for security.", "node")
	rebootRequired   = desc("node_reboot_required", "Whether an installed update needs a reboot.", "node")
	updatesUnchecked = desc("node_updates_unchecked_seconds", "How long ago an appliance could last check for "+
		"updates.", "node")

	poolSize        = desc("pool_size_bytes", "The size of a pool.", "node", "pool")
	poolFree        = desc("pool_free_bytes", "The free space of a pool.", "node", "pool")
	poolProvisioned = desc("pool_promised_bytes", "The sum of the full sizes of all replicas in a pool, with what "+
		"those in the trash use.", "node", "pool")
	poolTrash = desc("pool_trash_bytes", "The part of the provisioned size that belongs to volumes in the "+
		"trash.", "node", "pool")
	poolKept  = desc("pool_snapshot_bytes", "The space of a pool that is used only for snapshots.", "node", "pool")
	poolFlush = desc("pool_flush_seconds", "How long a small durable write takes in an idle pool.", "node", "pool")
	poolUp    = desc("pool_up", "Whether a pool works.", "node", "pool")
	poolClass = desc("pool_class_info", "The class of a pool.", "node", "pool", "class")

	classSize = desc("class_size_bytes", "What volumes could hold in the empty pools of a class.", "class")
	classFree = desc("class_available_bytes", "What hosts can still write to volumes in the pools of a class.", "class")

	volumeSize   = desc("volume_size_bytes", "The size of a volume.", "volume")
	volumeServed = desc("volume_served", "Whether a volume can be read and written.", "volume")
	volumeHeld   = desc("volume_held", "Whether the I/O of a volume that is served waits.", "volume")
	replicas     = desc("volume_replicas", "Replicas that a volume has.", "volume")
	wanted       = desc("volume_replicas_wanted", "Replicas that a volume is to have.", "volume")
	inSync       = desc("volume_replicas_in_sync", "Replicas of a volume that are in sync.", "volume")
	resyncLeft   = desc("volume_resync_left_bytes", "What resyncs of a volume have still to look at.", "volume")
	scrubbed     = desc("volume_scrub_last_end_timestamp_seconds", "When the last scrub of a volume ended.", "volume")
	scrubOverdue = desc("volume_scrub_overdue", "Whether the scrub of a volume is overdue.", "volume")

	shareUsed      = desc("share_used_bytes", "The space that the files of a share take.", "volume")
	shareAvailable = desc("share_available_bytes", "What is free both in a share and in its pools.", "volume")
	shareFiles     = desc("share_files", "The files and directories of a share.", "volume")

	pauseTime = desc("io_standstill_duration_seconds", "How long hosts waited for a volume while none of its I/O "+
		"ended, from 0.25 s on; counted by the node that served it next.", "node")
	ioTime   = desc("volume_io_duration_seconds", "Hosts' I/O on a volume, at this node.", "volume", "op")
	ioBytes  = desc("volume_io_bytes_total", "Bytes that hosts read and wrote, at this node.", "volume", "op")
	ioFailed = desc("volume_io_failed_total", "I/O that ended with an error.", "volume", "op")
)

// Describe implements prometheus.Collector. It sends no descriptors, because the set of metrics changes with the
// cluster's nodes, pools and volumes.
func (c *collector) Describe(chan<- *prometheus.Desc) {}

// Collect sends the metrics of this node and, on the leader, those of the cluster and its volumes. It implements
// prometheus.Collector.
func (c *collector) Collect(out chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	leader, me := c.n.Leading(), c.name
	gauge(build, 1, c.version)
	gauge(leads, boolValue(leader), me)
	collectDisks(gauge, c.n.OwnDisks())
	credentials, now := c.n.Credentials()
	collectCredentials(gauge, credentials, now)
	ctx, cancel := context.WithTimeout(context.Background(), scrapeLimit/2)
	defer cancel()
	had := c.io.all()
	s, err := c.n.Status(ctx)
	if err != nil {
		out <- prometheus.NewInvalidMetric(warnings, err)
		return
	}
	gauge(epoch, float64(s.Epoch), me)
	if s.ClusterName != "" {
		gauge(named, 1, s.Cluster, s.ClusterName)
	}
	for _, n := range s.Nodes {
		if n.Name == me || leader {
			collectPools(gauge, n, leader)
			collectUpdates(gauge, n)
		}
	}
	if leader {
		collectCluster(gauge, s)
		collectRepairs(out, gauge, s.Nodes)
		collectBackups(gauge, s)
		collectStandby(gauge, s.Standby)
	}
	names := make(map[ids.Volume]string, len(s.Volumes))
	for _, v := range s.Volumes {
		if id, err := ids.Parse(v.ID); err == nil {
			names[ids.Volume(id)] = v.Name
		}
		if leader {
			collectVolume(gauge, v)
			collectUnreadable(gauge, v)
		}
	}
	c.io.dropDeleted(had, names)
	upTo, count, sum := c.io.pauses.histogram()
	out <- prometheus.MustNewConstHistogram(pauseTime, count, sum, upTo, me)
	c.collectIO(out, names)
}

func boolValue(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

type gauges func(d *prometheus.Desc, v float64, labels ...string)

// collectCluster adds the metrics that only the leader knows.
func collectCluster(gauge gauges, s api.Status) {
	for _, l := range s.DownLinks {
		gauge(linkDown, 1, l.From, l.To, l.FromAddress, l.ToAddress)
	}
	there, all := 0, 0
	for _, n := range s.Nodes {
		gauge(nodeUp, boolValue(n.State == api.NodeAlive), n.Name)
		gauge(inMaintenance, boolValue(n.Maintenance && s.Maintenance != nil && !s.Maintenance.Overdue), n.Name)
		if n.Voter {
			all++
			if n.State == api.NodeAlive {
				there++
			}
		}
	}
	for _, c := range s.Classes {
		gauge(classSize, float64(c.Size), c.Class)
		gauge(classFree, float64(c.Free), c.Class)
	}
	gauge(votes, float64(there))
	gauge(needed, float64(all/2+1))
	gauge(warnings, float64(len(s.Warnings)))
	kinds := map[string]int{}
	for _, a := range s.Alerts {
		kinds[a.Kind]++
	}
	for kind, n := range kinds {
		gauge(warning, float64(n), kind)
	}
	if s.Virtual != "" {
		gauge(bound, boolValue(s.Bound))
	}
}

// collectUpdates adds the metrics of a node's updates, if it is an appliance.
func collectUpdates(gauge gauges, n api.Node) {
	u := n.Updates
	if u == nil {
		return
	}

	gauge(updatesPending, float64(u.Pending), n.Name)
	gauge(updatesSecurity, float64(u.Security), n.Name)
	gauge(rebootRequired, boolValue(u.NeedsReboot), n.Name)
	gauge(updatesUnchecked, float64(u.UncheckedSeconds), n.Name)
}

// collectPools adds the metrics of a node's pools. Only the leader reports their provisioned sizes.
func collectPools(gauge gauges, n api.Node, leader bool) {
	for _, p := range n.Pools {
		gauge(poolUp, boolValue(p.State == api.PoolOK), n.Name, p.Path)
		if p.Class != "" {
			gauge(poolClass, 1, n.Name, p.Path, p.Class)
		}
		if p.Size >= 0 {
			gauge(poolSize, float64(p.Size), n.Name, p.Path)
			gauge(poolFree, float64(p.Free), n.Name, p.Path)
		}
		if p.Flush > 0 {
			gauge(poolFlush, p.Flush, n.Name, p.Path)
		}
		if p.Snapshots != nil {
			gauge(poolKept, float64(*p.Snapshots), n.Name, p.Path)
		}
		if leader {
			gauge(poolProvisioned, float64(p.Promised), n.Name, p.Path)
			gauge(poolTrash, float64(p.Trash), n.Name, p.Path)
		}
	}
}

func collectVolume(gauge gauges, v api.Volume) {
	gauge(volumeSize, float64(v.Size), v.Name)
	gauge(volumeServed, boolValue(v.Served), v.Name)
	gauge(volumeHeld, boolValue(v.Holding != ""), v.Name)
	good, left := 0, int64(0)
	for _, r := range v.Replicas {
		if r.State == api.ReplicaInSync {
			good++
		}
		left += r.Total - r.Done
	}
	gauge(replicas, float64(len(v.Replicas)), v.Name)
	gauge(wanted, float64(max(v.Wanted, len(v.Replicas))), v.Name)
	gauge(inSync, float64(good), v.Name)
	gauge(resyncLeft, float64(left), v.Name)
	gauge(scrubOverdue, boolValue(v.ScrubOverdue), v.Name)
	if space := v.ShareSpace; space != nil {
		gauge(shareUsed, float64(space.Used), v.Name)
		gauge(shareAvailable, float64(space.Available), v.Name)
		gauge(shareFiles, float64(space.Files), v.Name)
	}
	if v.Scrub != nil && v.Scrub.Last != nil {
		gauge(scrubbed, float64(v.Scrub.Last.Ended.Unix()), v.Name)
	}
}

// collectIO adds the counters of hosts' I/O on this node.
func (c *collector) collectIO(out chan<- prometheus.Metric, names map[ids.Volume]string) {
	for id, v := range c.io.all() {
		name := names[id]
		if name == "" { // the volume was created a moment ago
			continue
		}
		for i := range v.of {
			n := &v.of[i]
			upTo, count, sum := n.histogram()
			if count == 0 {
				continue
			}
			out <- prometheus.MustNewConstHistogram(ioTime, count, sum, upTo, name, ops[i])
			out <- prometheus.MustNewConstMetric(ioBytes, prometheus.CounterValue, float64(n.bytes.Load()), name,
				ops[i])
			out <- prometheus.MustNewConstMetric(ioFailed, prometheus.CounterValue, float64(n.failed.Load()), name,
				ops[i])
		}
	}
}
