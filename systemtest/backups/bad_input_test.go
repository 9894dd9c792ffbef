package backups

import (
	"bytes"
	"io/fs"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/backupservers"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestBadCommands: each command is refused with a message that says what to do, and has no secret. Nothing changes.
func TestBadCommands(t *testing.T) {
	t.Parallel()
	server, s := backupservers.S3(t), newSite(t, testsite.Options{Nodes: 1})
	key, wrongKey := s.file(server.AccessKey, server.SecretKey), s.file(server.AccessKey, "a wrong secret")
	bucket, used := server.Bucket(t, "bad", false), t.TempDir()
	s.Must(os.WriteFile(filepath.Join(used, "letter.txt"), nil, 0o600))
	link := filepath.Join(t.TempDir(), "link")
	s.Must(os.Symlink(s.Nodes[0].Config.Pools[0], link))
	vm := s.newDisk("vm1", 4*mib, mib)
	s.Refuses("repository add", "backup create vm1")
	paper := sheet(s.Run("repository add offsite " + bucket + "/office --key-file " + key))
	s.Run("backup create vm1 --name good")
	right, wrong := " --passphrase-file "+s.file(paper.passphrase()), " --passphrase-file "+s.file("a wrong passphrase")
	office, empty := "repository add x "+bucket+"/office --key-file "+key, "repository add x "+bucket+"/new --key-file "
	const add = "repository add x "
	for _, c := range []struct{ command, shows string }{
		{office, "--passphrase-file"},
		{office + wrong, "recovery sheet"},
		{office + right, "under the name offsite"},
		{empty + wrongKey, "check both parts of the key"},
		{empty + s.file("only one"), "2 are needed"},
		{empty + key + right, "check the address"},
		{empty + key + " --lock-days 7", "created with object lock"},
		{empty + key + " --node nobody", "pmsapp node list"},
		{add + "s3+http://" + server.Endpoint + "/missing --key-file " + key, "create the bucket"},
		{add + "s3+http://" + clockSkewProxy(t, server.Endpoint) + "/bad/new --key-file " + key, "set both clocks"},
		{add + "s3://id:secret@127.0.0.1/bucket", "must not contain a password"},
		{add + "backups", "the whole path of a directory"},
		{add + used, "name an empty directory"},
		{add + used + "/not/mounted", "plugged in and mounted"},
		{add + s.Nodes[0].Config.Pools[0] + "/backups", "would be lost with it"},
		{add + link + "/backups", "would be lost with it"},
		{add + t.TempDir() + " --lock-days 30", "only a bucket"},
		{"repository add offsite " + bucket + "/new --key-file " + key, "a repository named offsite"},
		{"repository add none " + t.TempDir(), "another name"},
		{"repository confirm offsite" + wrong, "prints the sheet again"},
		{"repository set offsite --key-file " + wrongKey, "check both parts of the key"},
		{"repository set offsite --address " + bucket + "/new", "not there"},
		{"repository remove offsite --accept cuts-host", "nobody has confirmed"},
		{"backup create vm2", "pmsapp volume list"},
		{"backup create vm1 --to elsewhere", "pmsapp repository list"},
		{"backup restore", "--all"},
		{"backup restore vm1", "latest"},
		{"backup restore vm1 bad", "pmsapp backup list"},
		{"backup restore vm1 good", "--as"},
		{"backup restore vm1 good --path etc", "share"},
		{"backup restore --all --run bad", "--runs"},
		{"backup delete vm1 good --accept cuts-host", "--yes"},
		{"backup cancel vm1", "pmsapp status"},
	} {
		out := s.Refuses(c.shows, c.command)
		for _, secret := range []string{server.SecretKey, "a wrong secret", paper.passphrase()} {
			if strings.Contains(out, secret) {
				t.Errorf("%s shows a secret: %s", c.command, out)
			}
		}
	}
	if st := s.idle(); len(st.Backups.Repositories) != 1 || len(st.Volumes) != 1 {
		t.Errorf("%+v", st)
	}
	s.restores("vm1", "good", vm.want)

	// The server hangs. Hosts and admins notice nothing, and the backup goes on when the server does.
	server.Signal(syscall.SIGSTOP)
	vm.write(0, mib)
	want := slices.Clone(vm.want)
	s.Run("backup create vm1 --name late --no-wait")
	vm.write(0, 2*mib)
	s.shows(s.Run("status"), "The backup of vm1 to offsite")
	server.Signal(syscall.SIGCONT)
	s.idle()
	s.restores("vm1", "late", want)
	s.Run(empty + key) // None of the refused commands has left anything there.
}

// clockSkewProxy returns the address of a proxy for an S3 server. The server sees a client whose clock is a year
// behind.
func clockSkewProxy(t *testing.T, endpoint string) string {
	proxy := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(&url.URL{Scheme: "http", Host: endpoint})
		r.Out.Header.Set("X-Amz-Date", time.Now().AddDate(-1, 0, 0).UTC().Format("20060102T150405Z"))
	}})
	t.Cleanup(proxy.Close)
	return proxy.Listener.Addr().String()
}

// TestRepositoryFaults: the storage of a repository fails in several ways while a host writes. The host notices
// nothing, the command says what to do, and no backup is lost.
func TestRepositoryFaults(t *testing.T) {
	t.Parallel()
	stick, port := tempMount(t, "32M"), t.TempDir()
	s := newSite(t, testsite.Options{Nodes: 1})
	system := func(command ...string) {
		t.Helper()
		if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%q: %v: %s", command, err, out)
		}
	}
	system("mount", "--bind", stick, port)
	t.Cleanup(func() { _ = exec.Command("umount", "-l", port).Run() }) // It may be pulled at that moment.
	paper := sheet(s.Run("repository add usb --removable", port))
	s.work(s.newDisk("guest", 4*mib, 4096).Disk, 4*mib)
	vm := s.newDisk("vm1", 64*mib, 2*mib)
	first := slices.Clone(vm.want)
	s.Run("backup create vm1 --name first")

	// The disk is pulled in the middle of a backup. Nothing is written to where it was mounted.
	vm.write(8*mib, 8*mib)
	s.Run("repository set usb --limit 1M")
	s.Run("backup create vm1 --name second --no-wait")
	s.sending()
	system("umount", "-l", port)
	s.awaitWithLeader("the backup to fail", func(st api.Status) bool { return st.Backups.Jobs[0].Retrying })
	s.Refuses("plugged in and mounted", "backup list")
	s.Refuses("plugged in and mounted", "backup verify")
	if left, err := os.ReadDir(port); err != nil || len(left) > 0 {
		t.Errorf("the mount point has %v: %v", left, err)
	}
	system("mount", "--bind", stick, port)
	s.Run("repository set usb --limit 0")
	s.idle()
	s.restores("vm1", "second", vm.want)

	// The disk is full.
	vm.write(24*mib, 24*mib)
	s.Refuses("give it more space", "backup create vm1 --name third")
	s.Run("backup cancel vm1")
	s.restores("vm1", "first", first)
	system("mount", "-o", "remount,size=128M", stick)
	s.Run("backup create vm1 --name fourth")

	// A second cluster takes the repository over. The first one notices, and only reads.
	second := newSite(t, testsite.Options{Nodes: 1})
	second.Refuses("already has a repository", "repository add usb", port)
	second.Run("repository add usb", port, "--passphrase-file", s.file(paper.passphrase()))
	second.newDisk("theirs", 4*mib, 4096)
	second.Refuses("only reads the repository", "backup create theirs")
	second.Run("repository take-over usb --yes")
	second.Run("backup create theirs")
	_, _ = s.Try("backup delete vm1 first --yes") // On a slow machine it is answered before the cluster has looked.
	s.warns("repository-writer")
	s.Refuses("only reads the repository", "backup create vm1")
	second.restores("vm1", "first", first)
	second.Must(second.Kill(0))
	s.Run("repository take-over usb --yes")

	// A chunk is corrupt. A restore names it, and gives no host half a volume (invariant 40).
	s.Run("backup verify")
	corruptPacks(t, stick)
	s.Refuses("--incomplete", "backup restore vm1 fourth --as old")
	s.Refuses("being restored", "lun export old --everybody")
	s.Run("backup restore vm1 fourth --as old --incomplete")
	got, lost := s.content("old"), 0
	for off := 0; off < len(got); off += 4096 {
		if block := got[off : off+4096]; !bytes.Equal(block, vm.want[off:off+4096]) {
			s.same("a damaged block", block, make([]byte, 4096))
			lost += 4096
		}
	}
	if lost == 0 || lost > 4*mib {
		t.Errorf("%d bytes are lost", lost)
	}
	s.Refuses("cannot be restored completely", "backup verify --all-data")
	s.awaitWithLeader("the backup to be made again", func(st api.Status) bool {
		return !slices.ContainsFunc(st.Alerts, func(a api.Alert) bool { return a.Kind == "backup-check" })
	})
	s.restores("vm1", "fourth", vm.want)
}

// corruptPacks changes a byte in the middle of each pack with much data.
func corruptPacks(t *testing.T, dir string) {
	t.Helper()
	if err := filepath.WalkDir(filepath.Join(dir, "p"), func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		b, err := os.ReadFile(path)
		if err != nil || len(b) < mib {
			return err
		}
		b[len(b)/2] ^= 1
		return os.WriteFile(path, b, 0o600)
	}); err != nil {
		t.Fatal(err)
	}
}
