package backups

import (
	"bytes"
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/fstest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/backupservers"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// office returns the files of a share.
func (s *site) office() fstest.MapFS {
	return fstest.MapFS{
		"projects/plan.odt":      {Data: s.noise(70_000), Mode: 0o644},
		"projects/größe 100%.md": {Data: []byte("a name with a blank and a percent sign\n"), Mode: 0o600},
		"cache/CACHEDIR.TAG":     {Data: []byte("Signature: 8a477f597d28d172789f06886806bc55\n"), Mode: 0o644},
		"cache/kept":             {Data: []byte("kopia would leave this out\n"), Mode: 0o644},
		"images/disk.raw":        {Data: s.noise(5 * mib), Mode: 0o644},
		"empty":                  {Mode: 0o644},
		"plan":                   {Data: []byte("projects/plan.odt"), Mode: fs.ModeSymlink | 0o777},
	}
}

// newShare creates a share with these files.
func (s *site) newShare(name string, files fs.FS) {
	s.T.Helper()
	_, err := s.Client().CreateShare(s.Ctx, api.NewVolume{Name: name, Size: 64 * mib, Replicas: min(len(s.Nodes), 2)})
	s.Must(err)
	s.Run("share export " + name + " --insecure --client 127.0.0.0/8 --squash none")
	c, root := s.mount(name)
	s.Must(c.Copy(s.Ctx, files, root, nil))
}

func (s *site) hasFiles(share string, files fs.FS) {
	s.T.Helper()
	c, root := s.mount(share)
	if err := c.Compare(s.Ctx, files, root); err != nil {
		s.T.Errorf("%s: %v", share, err)
	}
}

// snapshot returns the bytes of a snapshot.
func (s *site) snapshot(volume, name string, size int) []byte {
	s.T.Helper()
	all := make([]byte, size)
	_, err := s.Client().ReadSnapshot(s.Ctx, volume, name, 0, int64(size), func(off int64, b []byte) error {
		copy(all[off:], b)
		return nil
	})
	s.Must(err)
	return all
}

// serial returns what hosts know a LUN by.
func (s *site) serial(d *initiator.Disk) []byte {
	s.T.Helper()
	b, err := d.Inquiry(s.Ctx, true, 0x80)
	s.Must(err)
	return b
}

// work has a host write to a LUN until the function is called that it returns. No write may fail.
func (s *site) work(d *initiator.Disk, size int) (stop func()) {
	ctx, cancel := context.WithCancel(s.Ctx)
	var working sync.WaitGroup
	block := s.noise(4096)
	working.Go(func() {
		for i, tick := 0, time.Tick(20*time.Millisecond); ctx.Err() == nil; i++ {
			block[0] = byte(i)
			if err := d.WriteAt(ctx, block, int64(i*40960%size)); err != nil && ctx.Err() == nil {
				s.T.Errorf("a host's write: %v", err)
				return
			}
			<-tick
		}
	})
	stop = func() { cancel(); working.Wait() }
	s.T.Cleanup(stop)
	return stop
}

// nightly is the schedule of the manual. Its own time is half a day away.
func nightly(repository string) string {
	return "schedule create nightly --volumes * --every 1d --zone UTC --at " +
		time.Now().UTC().Add(12*time.Hour).Format("15:04") + " --keep-last 2 --backup-to " + repository
}

// complete waits until the run of these snapshots is complete, and returns its name.
func (s *site) complete(made []api.Snapshot) string {
	s.T.Helper()
	s.awaitWithLeader("the run "+made[0].Name, func(st api.Status) bool {
		return st.Backups.Repositories[0].LastRunName == made[0].Name
	})
	return made[0].Name
}

// TestSiteLoss: hosts write, the leader dies during a run, and in the middle of a later run all nodes are lost with all
// their disks. A new and smaller cluster gets the site back from the recovery sheet, although it dies in the middle of
// that, too. Hosts log in with their old secrets, and find the bytes and the serial numbers of the last complete run.
// The settings are the old ones, but for one that needs a second node.
func TestSiteLoss(t *testing.T) {
	t.Parallel()
	server, dir := backupservers.S3(t), t.TempDir()
	old := newSite(t, testsite.Options{Nodes: 3, Witness: true, NFS: true, Dir: dir})
	key := old.file(server.AccessKey, server.SecretKey)
	paper := sheet(old.Run("repository add offsite", server.Bucket(t, "fire", true)+"/office", "--key-file", key,
		"--limit", "2M"))
	old.warns("repository-sheet")
	old.Run("repository confirm offsite --passphrase-file", old.file(strings.ToLower(paper.passphrase())))

	const secret = "a secret of the host"
	asHost := initiator.DiskConfig{Initiator: "iqn.2026-11.test:pve1", Own: iscsi.Credentials{Name: "pve1",
		Secret: []byte(secret)}}
	old.Run("address-group set servers pve1 127.0.0.0/8")
	old.Run("host add pve1 --iqn "+asHost.Initiator+" --address @servers --chap-user pve1 --secrets-file",
		old.file(secret))
	old.create(api.NewVolume{Name: "db", Size: 8 * mib, Logical: 4096, Labels: map[string]string{"guest": "101 (db)"}})
	m := ask[api.Map](old, "lun map db pve1 --lun 5")
	asHost.Target, asHost.LUN = m.Target, 5
	db := &disk{old.login("db", asHost), old, make([]byte, 8*mib)}
	db.write(mib, 2*mib)
	vm, files := old.newDisk("vm1", 100*mib+512, 12*mib), old.office()
	old.newShare("files", files)
	serials := [][]byte{old.serial(vm.Disk), old.serial(db.Disk)}
	old.shows(old.Run("status"), "no schedule backs up db, files and vm1")
	old.Run(nightly("offsite"))
	old.Run("encryption traffic off")

	stop := old.work(vm.Disk, 4*mib)
	first := ask[[]api.Snapshot](old, "schedule run nightly")
	dead := old.Index(old.sending().Leader)
	old.Must(old.Kill(dead))
	old.awaitWithLeader("the next leader", func(st api.Status) bool { return old.Index(st.Leader) != dead })
	old.Run("repository set offsite --limit 0")
	old.Must(old.Start(dead))
	old.complete(first)
	for _, setting := range []string{"volume set vm1 --use shared --server leader", "host set pve1 --local-node node2",
		"tune profile proxmox", "tune set hosts.noop_interval=7s --host pve1",
		"cluster space --trash gives-way --over-subscription 5"} {
		old.Run(setting)
	}
	db.write(7*mib, 4096)
	run := old.complete(ask[[]api.Snapshot](old, "schedule run nightly"))
	if b := ask[api.Backup](old, "backup show db latest"); b.Name != run || b.Read > mib {
		t.Errorf("the second backup has read more than what has changed: %+v", b)
	}
	old.shows(old.Run("status --all"), "Backups to offsite: the last good run is")
	old.shows(old.Run("volume show vm1"), run+" in offsite")
	wantVM, wantDB := old.snapshot("vm1", run, len(vm.want)), slices.Clone(db.want)

	old.Run("repository set offsite --limit 100K")
	db.write(0, 4096)
	vm.write(20*mib, 30*mib)
	old.Run("schedule run nightly")
	old.sending()
	stop()
	for i, n := range old.Nodes {
		old.Must(old.Kill(i))
		for _, gone := range append(n.Config.Pools, n.Config.State) {
			old.Must(os.RemoveAll(gone))
		}
	}

	s := newSite(t, testsite.Options{Nodes: 1, NFS: true, Dir: filepath.Join(dir, "new")})
	commands := paper.commands("pmsapp")
	commands[1] += " --former-cluster-off" // A terminal would ask for that.
	// The locks go on, although the admin does not type the sheet's days.
	s.Run(strings.Replace(commands[0], " --lock-days 30", "", 1), "--key-file", key, "--passphrase-file",
		s.file(paper.passphrase()))
	if r := ask[api.Repository](s, "repository show offsite"); r.LockDays != 30 {
		t.Errorf("%+v", r)
	}
	s.shows(s.Run(commands[1]+" --dry-run"), "Run "+run, "db to pve1", "too few storage nodes", "Nothing was changed.")
	if st := s.idle(); len(st.Volumes) > 0 {
		t.Fatalf("a dry run has made %+v", st.Volumes)
	}
	s.Run(commands[1] + " --no-wait")
	s.Must(s.Kill(0))
	s.Must(s.Start(0))
	s.awaitWithLeader("the node to be back", func(api.Status) bool { return true })
	done := ask[api.SiteRestore](s, commands[1])
	if len(done.Steps) != 17 || slices.ContainsFunc(done.Steps, func(x api.SiteStep) bool {
		return (x.State == api.StepDone) == (x.Name == "node on the machine of the host pve1") // there is no node2
	}) {
		t.Errorf("%+v", done.Steps)
	}
	s.shows(strings.Join(done.Notes, "\n"), "pmsapp host set pve1 --local-node node2", "pmsapp encryption traffic off")
	if v := ask[api.Volume](s, "volume show vm1"); v.Use != api.UseShared || !v.WithLeader {
		t.Errorf("%+v", v)
	}
	s.shows(s.Run("tune show --json"), "proxmox", "7s")
	if x := ask[api.Space](s, "cluster space"); x.Trash != api.TrashGivesWay || x.OverSubscription != 5 {
		t.Errorf("%+v", x)
	}
	asHost.Target = ask[api.Volume](s, "volume show db").Maps[0].Target // It is named after the cluster.
	for i, d := range []*initiator.Disk{s.login("vm1", initiator.DiskConfig{}), s.login("db", asHost)} {
		s.equal([]string{"vm1", "db"}[i], d, [][]byte{wantVM, wantDB}[i])
		if got := s.serial(d); !bytes.Equal(got, serials[i]) {
			t.Errorf("the serial number %q was %q", got, serials[i])
		}
	}
	s.hasFiles("files", files)
	s.shows(s.Run("volume show db"), "101 (db)")
	s.shows(s.Run("host list"), "@servers")

	// The new cluster goes on with the old repository, and sends nothing that is there already.
	if x := ask[api.Schedule](s, "schedule show nightly"); !x.Paused || x.BackupTo != "offsite" {
		t.Errorf("%+v", x)
	}
	s.Refuses("only reads the repository", "backup create vm1")
	s.Run("repository take-over offsite --yes")
	s.Run("schedule resume nightly")
	made := ask[[]api.Snapshot](s, "schedule run nightly") // In the same minute it has the name of the old run.
	s.complete(made)
	if b := ask[api.Backup](s, "backup show vm1 latest"); b.ID != made[2].ID || b.Sent > mib {
		t.Errorf("%+v", b)
	}
}

// TestIntruder: somebody has the admin token, and with it the key of the bucket. He deletes the backups and the
// volumes, and overwrites and deletes every object. The bucket as it was before brings all back (invariant 38).
func TestIntruder(t *testing.T) {
	t.Parallel()
	server, s := backupservers.S3(t), newSite(t, testsite.Options{Nodes: 1})
	key := s.file(server.AccessKey, server.SecretKey)
	paper := sheet(s.Run("repository add offsite", server.Bucket(t, "intruder", true), "--key-file", key))
	s.shows(string(paper), "Every state of the last 30 days", "after 37 days")
	vm := s.newDisk("vm1", 16*mib, 3*mib)
	want := slices.Clone(vm.want)
	s.Run("backup create vm1 --name good")
	before := s.tick()
	s.tick()

	vm.write(0, 3*mib) // He encrypts the disk.
	s.Run("backup create vm1 --name encrypted")
	s.Run("backup delete vm1 good --yes")
	vm.Close()
	s.Run("volume delete vm1 --unexport --purge --yes")
	s.Run("repository remove offsite --yes")
	server.DestroyObjects(t, "intruder")

	add, more := paper.commands("pmsapp")[0], []string{"--key-file", key, "--passphrase-file",
		s.file(paper.passphrase())}
	s.Refuses("not there", add, more...)
	s.same("the browsed image", s.browse("vm1/good/vm1.img", append(more, "--as-of", before.Format(time.RFC3339),
		paper.lines("Address:")[0])...), want)
	s.Run(add+" --as-of "+before.Format(time.RFC3339), more...)
	s.shows(s.Run("backup restore --all"), "Run good", "its serial number is a new one")
	s.equal("vm1", s.login("vm1", initiator.DiskConfig{}), want)
	s.Refuses("cannot be written to", "repository take-over offsite --yes")
}

// tick waits until the next second has begun, and returns its beginning. S3 knows times only to the second.
func (s *site) tick() time.Time {
	next := time.Now().Truncate(time.Second).Add(time.Second)
	s.AwaitTrue("the next second", func() bool {
		return time.Now().After(next)
	})
	return next
}
