package metrics

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
)

var vm1 = ids.Volume{1}

type fakeNode struct {
	leads  bool
	status api.Status
	err    error
	during func() // called while the node answers; nil: nothing

	credentials []health.Credential
}

func (f *fakeNode) OwnDisks() []api.NodeDisk {
	return []api.NodeDisk{{Node: "n1", Name: "vda", Use: api.DiskUsed, Health: api.DiskUnknown},
		{Node: "n1", Name: "sdb", Model: "M", Serial: "S", Use: api.DiskPool, Health: api.DiskFailing,
			Wear: new(int64(25)), Celsius: new(int64(40)), Errors: new(int64(0))}}
}

func (f *fakeNode) Credentials() ([]health.Credential, time.Time) {
	return f.credentials, time.Unix(1_800_000_000, 0)
}

func (f *fakeNode) Status(context.Context) (api.Status, error) {
	s := f.status
	if f.during != nil {
		f.during()
	}
	return s, f.err
}

func (f *fakeNode) Leading() bool { return f.leads }

func cluster3() api.Status {
	return api.Status{Epoch: 7, Virtual: "10.0.0.9:3260", Bound: true, Warnings: []string{"one"},
		Alerts: []api.Alert{{Kind: "pool-full", Text: "one"}}, Nodes: []api.Node{
			{Name: "n1", State: "alive", Voter: true, Pools: []api.Pool{
				{Path: "/p1", Size: 1000, Free: 400, State: "ok", Promised: 1500, Snapshots: new(int64(70))}}},
			{Name: "n2", State: "dead", Voter: true, Pools: []api.Pool{{Path: "/p2", Size: -1, Free: -1,
				State: "absent"}}},
			{Name: "n3", State: "alive", Voter: true}},
		Volumes: []api.Volume{
			{ID: vm1.String(), Name: "vm1", Size: 4096, Served: true, ScrubOverdue: true, Replicas: []api.Replica{
				{Node: "n1", State: "in sync"},
				{Node: "n2", State: "resync", Done: 10, Total: 100}}}}}
}

func text(t *testing.T, n Source, io *Volumes) string {
	t.Helper()
	w := httptest.NewRecorder()
	Handler("n1", n, io, "1.2.3", slog.New(slog.DiscardHandler)).ServeHTTP(w, httptest.NewRequest("GET", "/metrics",
		nil))
	return w.Body.String()
}

func TestLeaderReportsTheCluster(t *testing.T) {
	io := &Volumes{}
	io.Of(vm1).Done(&block.Request{Op: block.Write, Len: 4096}, 700*time.Microsecond)
	io.Of(vm1).Done(&block.Request{Op: block.Write, Len: 4096, Err: block.ErrNoSpace}, time.Minute)
	io.Of(ids.Volume{9}).Done(&block.Request{Op: block.Read, Len: 4096}, time.Millisecond)
	got := text(t, &fakeNode{leads: true, status: cluster3()}, io)
	for _, line := range []string{
		`pmsapp_build_info{version="1.2.3"} 1`, `pmsapp_node_leads{node="n1"} 1`, `pmsapp_epoch{node="n1"} 7`,
		`pmsapp_cluster_votes 2`, `pmsapp_cluster_votes_needed 2`, `pmsapp_node_up{node="n2"} 0`, `pmsapp_warnings 1`,
		`pmsapp_warning{kind="pool-full"} 1`,
		`pmsapp_disk_info{disk="sdb",model="M",node="n1",serial="S",use="pool"} 1`,
		`pmsapp_disk_failing{disk="sdb",node="n1"} 1`, `pmsapp_disk_wear_ratio{disk="sdb",node="n1"} 0.25`,
		`pmsapp_disk_temperature_celsius{disk="sdb",node="n1"} 40`, `pmsapp_disk_errors{disk="sdb",node="n1"} 0`,
		`pmsapp_pool_free_bytes{node="n1",pool="/p1"} 400`, `pmsapp_pool_snapshot_bytes{node="n1",pool="/p1"} 70`, `pmsapp_pool_up{node="n2",pool="/p2"} 0`,
		`pmsapp_volume_replicas_in_sync{volume="vm1"} 1`, `pmsapp_volume_replicas_wanted{volume="vm1"} 2`,
		`pmsapp_volume_resync_left_bytes{volume="vm1"} 90`, `pmsapp_volume_scrub_overdue{volume="vm1"} 1`,
		`pmsapp_volume_io_duration_seconds_bucket{op="write",volume="vm1",le="0.0005"} 0`,
		`pmsapp_volume_io_duration_seconds_bucket{op="write",volume="vm1",le="0.001"} 1`,
		`pmsapp_volume_io_duration_seconds_count{op="write",volume="vm1"} 2`,
		`pmsapp_volume_io_bytes_total{op="write",volume="vm1"} 4096`,
		`pmsapp_volume_io_failed_total{op="write",volume="vm1"} 1`,
	} {
		if !strings.Contains(got, line+"\n") {
			t.Errorf("%s is missing in\n%s", line, got)
		}
	}
	if strings.Contains(got, "gone") || strings.Contains(got, `failing{disk="vda"`) ||
		strings.Contains(got, `pool_size_bytes{node="n2"`) {
		t.Error("there are metrics of what there is not")
	}
}

// TestBackups: the leader reports the times of backups that exist and are good, and no others.
func TestBackups(t *testing.T) {
	s, at := cluster3(), time.Unix(1000, 0)
	s.Backups = &api.BackupStatus{Unprotected: []string{"vm2"}, Repositories: []api.Repository{
		{Name: "a", LastRun: at, LastCheck: at, LockedUntil: at}, {Name: "b", ReadOnly: true, Trouble: "away"}}}
	s.Volumes[0].Backups = []api.LastBackup{{Repository: "a", Time: at, Checked: true}, {Repository: "b", Time: at}}
	got := text(t, &fakeNode{leads: true, status: s}, &Volumes{})
	for _, line := range []string{`pmsapp_volumes_without_backup 1`, `pmsapp_repository_failing{repository="b"} 1`,
		`pmsapp_repository_writable{repository="b"} 0`,
		`pmsapp_repository_last_run_timestamp_seconds{repository="a"} 1000`,
		`pmsapp_volume_last_backup_timestamp_seconds{repository="a",volume="vm1"} 1000`,
	} {
		if !strings.Contains(got, line+"\n") {
			t.Errorf("%s is missing in\n%s", line, got)
		}
	}
	if strings.Contains(got, `seconds{repository="b"`) {
		t.Errorf("there is a time of a backup that does not exist, or is bad:\n%s", got)
	}
}

// TestFollowerReportsItself: a node that does not lead reports only itself. What two nodes report would be counted
// twice.
func TestFollowerReportsItself(t *testing.T) {
	got := text(t, &fakeNode{status: cluster3()}, &Volumes{})
	for _, word := range []string{"pmsapp_volume_size", "cluster_votes", "node_up", `node="n2"`, "promised"} {
		if strings.Contains(got, word) {
			t.Errorf("a follower tells %s", word)
		}
	}
	if !strings.Contains(got, `pmsapp_pool_size_bytes{node="n1",pool="/p1"} 1000`) {
		t.Error("it does not tell its own pool")
	}
	if got := text(t, &fakeNode{err: errors.New("starting")}, &Volumes{}); !strings.Contains(got, "pmsapp_build_info") {
		t.Error("a node that starts tells nothing:", got)
	}
}

// TestCreatedMeanwhile: a volume that is created during a scrape is counted from its first I/O on. The counters of a
// deleted volume are removed.
func TestCreatedMeanwhile(t *testing.T) {
	io := &Volumes{}
	io.Of(ids.Volume{9})
	var of *Volume
	n := &fakeNode{leads: true, during: func() { of = io.Of(vm1) }}
	text(t, n, io)
	if len(io.all()) != 1 {
		t.Error("there are counts of", io.all())
	}
	n.during, n.status = nil, cluster3()
	of.Done(&block.Request{Op: block.Write, Len: 4096}, time.Millisecond)
	if got := text(t, n, io); !strings.Contains(got, `pmsapp_volume_io_bytes_total{op="write",volume="vm1"} 4096`) {
		t.Error("its I/O is not counted:", got)
	}
}

// TestConventions checks names and units by Prometheus' own rules.
func TestConventions(t *testing.T) {
	io := &Volumes{}
	io.Of(vm1).Done(&block.Request{Op: block.Read}, time.Millisecond)
	r := prometheus.NewRegistry()
	r.MustRegister(&collector{name: "n1", n: &fakeNode{leads: true, status: cluster3()}, io: io, version: "x"})
	if problems, err := testutil.GatherAndLint(r); err != nil || len(problems) > 0 {
		t.Error(problems, err)
	}
}

// BenchmarkScrape measures a scrape of a leader with 1,000 volumes that were all read and written. It does not include
// the time to determine their state.
func BenchmarkScrape(b *testing.B) {
	io, s := &Volumes{}, cluster3()
	for i := range 1000 {
		id := ids.Volume{1, byte(i), byte(i >> 8)}
		v := s.Volumes[0]
		v.ID, v.Name = id.String(), fmt.Sprint("vm", i)
		s.Volumes = append(s.Volumes, v)
		io.Of(id).Done(&block.Request{Op: block.Read, Len: 4096}, time.Millisecond)
		io.Of(id).Done(&block.Request{Op: block.Write, Len: 4096}, time.Millisecond)
	}
	h := Handler("n1", &fakeNode{leads: true, status: s}, io, "1.2.3", slog.New(slog.DiscardHandler))
	processor := func() float64 {
		var u syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
			b.Fatal(err)
		}
		return float64(u.Utime.Nano()+u.Stime.Nano()) / 1e6
	}
	used := processor()
	for b.Loop() {
		h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "/metrics", nil))
	}
	b.ReportMetric((processor()-used)/float64(b.N), "cpu-ms/op")
}

func BenchmarkDone(b *testing.B) {
	v, r := (&Volumes{}).Of(vm1), &block.Request{Op: block.Write, Len: 4096}
	b.ReportAllocs()
	for b.Loop() {
		v.Done(r, 700*time.Microsecond)
	}
}

// TestClusterInfo: each node reports the name of its cluster, and only if there is one.
func TestClusterInfo(t *testing.T) {
	n := &fakeNode{status: api.Status{Cluster: "87ef"}}
	if got := text(t, n, &Volumes{}); strings.Contains(got, "pmsapp_cluster_info") {
		t.Error("a cluster without a name has the metric")
	}
	n.status.ClusterName = `Büro "Süd"`
	if got := text(t, n, &Volumes{}); !strings.Contains(got, `pmsapp_cluster_info{id="87ef",name="Büro \"Süd\""} 1`) {
		t.Error(got)
	}
}

func TestLeaderReportsSpaceOfShares(t *testing.T) {
	status := cluster3()
	status.Volumes[0].ShareSpace = &api.ShareSpace{Used: 100, Available: 20, Files: 3}

	got := text(t, &fakeNode{leads: true, status: status}, &Volumes{})
	for _, want := range []string{`pmsapp_share_used_bytes{volume="vm1"} 100`,
		`pmsapp_share_available_bytes{volume="vm1"} 20`, `pmsapp_share_files{volume="vm1"} 3`} {
		if !strings.Contains(got, want+"\n") {
			t.Errorf("want the line %s, got:\n%s", want, got)
		}
	}
}

func TestLastingFaultsHaveMetrics(t *testing.T) {
	s := cluster3()
	s.Nodes[0].Pools[0].RepairedBytes, s.Nodes[0].Pools[0].Failing = 8192, true
	s.Volumes[0].UnreadableData = &api.UnreadableData{Bytes: 4096}
	s.Volumes[0].UnreadableSnapshots = []api.UnreadableSnapshot{{Bytes: 4096}, {Bytes: 8192, Unaccepted: 512}}

	got := text(t, &fakeNode{leads: true, status: s, credentials: []health.Credential{
		{Kind: "token", Name: "proxmox", Expires: time.Unix(1_800_000_000, 0)},
		{Kind: "web-certificate", Expires: time.Unix(1_900_000_000, 0)}}}, &Volumes{})

	for _, line := range []string{
		`pmsapp_pool_repaired_bytes_total{node="n1",pool="/p1"} 8192`,
		`pmsapp_pool_failing{node="n1",pool="/p1"} 1`,
		`pmsapp_volume_unreadable_bytes{volume="vm1"} 4096`,
		`pmsapp_volume_snapshots_unreadable_bytes{volume="vm1"} 12288`,
		`pmsapp_volume_unaccepted_loss_bytes{volume="vm1"} 512`,
		`pmsapp_credential_expiry_timestamp_seconds{kind="token",name="proxmox"} 1.8e+09`,
		`pmsapp_credential_expiring{kind="token",name="proxmox"} 1`,
		`pmsapp_credential_expiring{kind="web-certificate",name=""} 0`,
	} {
		if !strings.Contains(got, line+"\n") {
			t.Errorf("%s is missing in\n%s", line, got)
		}
	}
}
