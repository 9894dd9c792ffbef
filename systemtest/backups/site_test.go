package backups

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/internal/seed"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/child"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

var (
	show   = flag.Bool("show", false, "print what the commands print")
	daemon = flag.String("program", "", "the absolute path of the pmsapp to test; by default it is built")
)

// waitLimit bounds each wait. Even on the busiest machine only a hang takes longer.
const waitLimit = 4 * time.Minute

const mib = 1 << 20

// site is a cluster, and the admin who types commands there.
type site struct {
	*testsite.Site
	rand *rand.Rand
}

// newSite starts a cluster. Unless the options name a program, keys are derived at once.
func newSite(t *testing.T, options testsite.Options) *site {
	t.Helper()

	options.Binary = cmp.Or(*daemon, options.Binary)
	if options.Binary == "" {
		options.Binary = program.BuildForBackups(t)
	}
	if options.Nodes > 1 { // On a busy machine the leader is not to change unless a test kills it.
		options.Change = func(_ int, c *config.Config) {
			x := &c.Timeouts.Cluster
			x.Heartbeat, x.Election, x.Lease = 2*time.Second, 2*time.Second, 2*time.Second
		}
	}
	options.Admin = onBareHost
	options.LogsCommands = *show
	options.Timeout = waitLimit

	return &site{Site: testsite.New(t, options), rand: seed.Rand(t)}
}

// onBareHost is a shell that has none of the test's environment variables, except for the accepted harms.
func onBareHost(c *local.Cluster, cmd *exec.Cmd) {
	cmd.Env = []string{"PMSAPP_ACCEPT=" + os.Getenv("PMSAPP_ACCEPT")}
	testsite.OnHost()(c, cmd)
}

// shows checks that what a command has printed contains all these texts.
func (s *site) shows(out string, texts ...string) {
	s.T.Helper()
	for _, text := range texts {
		if !strings.Contains(out, text) {
			s.T.Errorf("%q is missing in:\n%s", text, out)
		}
	}
}

// ask runs a command with --json, and returns its answer.
func ask[T any](s *site, command string, more ...string) (answer T) {
	s.T.Helper()
	s.Must(json.Unmarshal([]byte(s.Run(command+" --json", more...)), &answer))
	return answer
}

// file returns the path of a new file with these lines.
func (s *site) file(lines ...string) string {
	s.T.Helper()
	path := filepath.Join(s.T.TempDir(), "given")
	s.Must(os.WriteFile(path, []byte(strings.Join(lines, "\n")+"\n"), 0o600))
	return path
}

// awaitWithLeader waits for a leader whose status the function accepts.
func (s *site) awaitWithLeader(what string, accepts func(api.Status) bool) api.Status {
	s.T.Helper()
	return s.AwaitStatus(what, func(st api.Status) bool { return st.Leader != "" && accepts(st) })
}

// warns waits until the status has a warning of this kind.
func (s *site) warns(kind string) {
	s.T.Helper()
	s.awaitWithLeader("the warning "+kind, func(st api.Status) bool { return testsite.HasAlert(st, kind) })
}

// sending waits until a backup is under way. The repository needs a limit, so that it stays so for a while.
func (s *site) sending() api.Status {
	s.T.Helper()
	return s.awaitWithLeader("a backup to be under way", func(st api.Status) bool {
		return slices.ContainsFunc(st.Backups.Jobs, func(j api.BackupJob) bool {
			return j.Done > 0 && j.Volume != ""
		})
	})
}

// listsTask checks that the list of all tasks has a backup that runs, and that the list for older programs has not.
func (s *site) listsTask(j api.BackupJob) {
	s.T.Helper()
	all, err := s.Client().AllTasks(s.Ctx)
	s.Must(err)
	if len(all) != 1 || all[0].Kind != api.TaskBackup || all[0].Job != j.ID || all[0].State != api.TaskRunning ||
		all[0].Done == 0 {
		s.T.Fatalf("a backup runs, and the tasks are %+v", all)
	}
	if basic, err := s.Client().Tasks(s.Ctx); err != nil || len(basic) > 0 {
		s.T.Errorf("without all=1 the tasks are %+v, %v", basic, err)
	}
}

// idle waits until no job is left.
func (s *site) idle() api.Status {
	s.T.Helper()
	return s.awaitWithLeader("all jobs to end", func(st api.Status) bool { return len(st.Backups.Jobs) == 0 })
}

// sheet is a recovery sheet on paper.
type sheet string

// lines returns the rest of each line that begins with a text.
func (p sheet) lines(begin string) (all []string) {
	for line := range strings.Lines(string(p)) {
		if rest, ok := strings.CutPrefix(line, "    "+begin); ok {
			all = append(all, strings.TrimSpace(rest))
		}
	}
	return all
}

func (p sheet) passphrase() string { return p.lines("Passphrase:")[0] }

// commands returns the commands for a program. Their words have no blanks in these tests, so quotes mean nothing.
func (p sheet) commands(program string) []string {
	return sheet(strings.ReplaceAll(string(p), "'", "")).lines(program + " ")
}

// disk is a volume as a host uses it, and the bytes that it must have.
type disk struct {
	*initiator.Disk
	s    *site
	want []byte
}

// login opens a LUN. What cfg does not say is as for a volume that is exported to all.
func (s *site) login(volume string, cfg initiator.DiskConfig) (d *initiator.Disk) {
	s.T.Helper()

	s.Retry("a login to "+volume, func(ctx context.Context) (err error) {
		d, err = s.OpenDisk(ctx, volume, cfg)
		return err
	})
	s.T.Cleanup(d.Close)

	return d
}

// create creates a volume with as many replicas as there are storage nodes, but two at most.
func (s *site) create(v api.NewVolume) {
	s.T.Helper()
	v.Replicas = min(len(s.Nodes), 2)
	s.CreateVolume(v)
}

// newDisk creates a volume, exports it, and writes data to its beginning.
func (s *site) newDisk(name string, size, data int) *disk {
	s.T.Helper()
	s.create(api.NewVolume{Name: name, Size: int64(size), Export: &api.NewExport{Everybody: true}})
	d := &disk{s.login(name, initiator.DiskConfig{}), s, make([]byte, size)}
	d.write(0, data)
	return d
}

func (s *site) noise(n int) []byte {
	var key [32]byte
	for i := range key {
		key[i] = byte(s.rand.Uint32())
	}
	b := make([]byte, n)
	_, _ = rand.NewChaCha8(key).Read(b) // It never fails.
	return b
}

// write writes bytes that cannot be compressed.
func (d *disk) write(off, n int) {
	d.s.T.Helper()
	copy(d.want[off:], d.s.noise(n))
	d.s.Must(d.WriteAt(d.s.Ctx, d.want[off:off+n], int64(off)))
}

// equal checks the bytes of a LUN.
func (s *site) equal(what string, d *initiator.Disk, want []byte) {
	s.T.Helper()
	got := make([]byte, len(want))
	s.Must(d.ReadAt(s.Ctx, got, 0))
	s.same(what, got, want)
}

func (s *site) same(what string, got, want []byte) {
	s.T.Helper()
	if !bytes.Equal(got, want) {
		at := 0
		for at < min(len(got), len(want)) && got[at] == want[at] {
			at++
		}
		s.T.Errorf("%s has %d bytes instead of %d, or differs at %d", what, len(got), len(want), at)
	}
}

// content exports a volume, and returns its bytes.
func (s *site) content(volume string) []byte {
	s.T.Helper()
	v, err := s.Client().Volume(s.Ctx, volume)
	s.Must(err)
	s.Run("lun export --everybody --yes " + volume)
	d, b := s.login(volume, initiator.DiskConfig{}), make([]byte, v.Size)
	defer d.Close()
	s.Must(d.ReadAt(s.Ctx, b, 0))
	return b
}

// restores restores a backup as a new volume, and checks its bytes.
func (s *site) restores(volume, backup string, want []byte, more ...string) {
	s.T.Helper()
	as := fmt.Sprintf("restored-%d", s.rand.Uint32())
	s.Run("backup restore "+volume+" "+backup+" --as "+as, more...)
	s.same("backup "+backup+" of "+volume, s.content(as), want)
	s.Run("volume delete " + as + " --unexport --purge --yes")
}

// browse runs pmsapp backup browse without a cluster, and returns the bytes of one of its files.
func (s *site) browse(file string, args ...string) []byte {
	s.T.Helper()
	ctx, cancel := context.WithTimeout(s.Ctx, waitLimit)
	cmd := exec.CommandContext(ctx, s.Binary, append([]string{"backup", "browse", "--json"}, args...)...)
	cmd.Env, cmd.Stderr = []string{"TMPDIR=" + s.T.TempDir()}, s.T.Output()
	out, err := cmd.StdoutPipe()
	s.Must(err)
	defer cancel()
	defer child.Start(s.T, cmd).Kill()
	var reported struct{ URL string }
	s.Must(json.NewDecoder(out).Decode(&reported))
	b, err := exec.CommandContext(ctx, "nfs-cat", strings.Replace(reported.URL, "?", file+"?", 1)).Output()
	s.Must(err)
	return b
}

// mount mounts a share at the leader.
func (s *site) mount(share string) (*nfsclient.Client, nfs3.Handle) {
	s.T.Helper()
	leader := s.awaitWithLeader("a leader", func(api.Status) bool { return true }).Leader
	c := nfsclient.New(nfsclient.Dial(s.Nodes[s.Index(leader)].Config.Address.NFS))
	s.T.Cleanup(c.Close)
	var root nfs3.Handle
	s.Retry("to mount "+share, func(ctx context.Context) (err error) {
		root, _, err = c.Mount(ctx, "/"+share)
		return err
	})
	return c, root
}

// tempMount mounts a new file system in memory, as a stand-in for a small disk. It returns its directory.
func tempMount(t *testing.T, size string) string {
	t.Helper()
	dir := t.TempDir()
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", "size="+size, "tmpfs", dir).CombinedOutput(); err != nil {
		t.Skipf("this test needs root, to mount a file system: %v: %s", err, out)
	}
	t.Cleanup(func() { _ = exec.Command("umount", "-l", dir).Run() }) // The test may have done that.
	return dir
}
