package standby

import (
	"bytes"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// A LUN begins with a log, which has a sector for each step. The rest is its bulk.
const (
	sector  = 512
	logSize = 16 * mib
	lunSize = logSize + 24*mib
)

// volumes are the names of what a guest uses.
type volumes struct {
	luns  [2]string
	share string
}

var (
	originals = volumes{[2]string{"disk1", "disk2"}, "files"}
	clones    = volumes{[2]string{"test1", "test2"}, "test3"}
)

// content is what was written to the volumes.
type content struct {
	log  string      // a mark for each step
	bulk [2][32]byte // a mark for each MiB; 0: it is zeros
}

// noise returns the MiB that a mark stands for. It cannot be compressed.
func noise(mark byte, lun, index int) []byte {
	b := make([]byte, mib)
	if mark != 0 {
		_, _ = rand.NewChaCha8([32]byte{mark, byte(lun), byte(index)}).Read(b) // It cannot fail.
	}
	return b
}

// readInstant checks that the volumes have the bulk of c, and that their logs are of one instant of its log, not before
// the step least. It returns the content from which a guest goes on.
func (s *site) readInstant(v volumes, c content, least int) content {
	s.T.Helper()
	var logs []string
	for lun, name := range v.luns {
		data := s.readLUN(name)
		for i, mark := range c.bulk[lun] {
			at := min(logSize+i*mib, len(data))
			if (at < len(data) || mark != 0) && !bytes.HasPrefix(data[at:], noise(mark, lun, i)) {
				s.T.Fatalf("%s: MiB %d of the bulk of %s is not %q", s.name, i, name, mark)
			}
		}
		logs = append(logs, s.marksIn(data[:logSize]))
	}
	logs = append(logs, s.marksIn(s.readShare(v.share)))
	first, second, last := len(logs[0]), len(logs[1]), len(logs[2])
	if first < second || second < last || first > last+1 || last < least {
		s.T.Fatalf("%s: %v have %d, %d and %d steps, which is no instant from step %d on", s.name, v, first, second,
			last, least)
	}
	for _, log := range logs {
		if !strings.HasPrefix(c.log, log) {
			s.T.Fatalf("%s: one of %v has the log %q, but %q was written", s.name, v, log, c.log)
		}
	}
	s.T.Logf("%s: %v have %d, %d and %d of %d steps", s.name, v, first, second, last, len(c.log))
	c.log = logs[2]
	return c
}

// hasAll checks that the volumes have all of c, and nothing else.
func (s *site) hasAll(v volumes, c content) {
	s.T.Helper()
	s.readInstant(v, c, len(c.log))
}

func (s *site) marksIn(log []byte) string {
	s.T.Helper()
	var marks []byte
	for ; len(log) > 0; log = log[sector:] {
		if len(log) < sector || !bytes.Equal(log[1:sector], log[:sector-1]) {
			s.T.Fatalf("%s: step %d of a log is torn", s.name, len(marks))
		}
		marks = append(marks, log[0])
	}
	return strings.TrimRight(string(marks), "\x00")
}

func (s *site) readLUN(volume string) []byte {
	s.T.Helper()
	file := filepath.Join(s.T.TempDir(), "image")
	defer os.Remove(file)
	if out, err := exec.CommandContext(s.Ctx, "qemu-img", "convert", "--image-opts",
		s.imageOf(volume, usualHost), file).CombinedOutput(); err != nil {
		s.T.Fatalf("%s: reading %s: %v: %s", s.name, volume, err, out)
	}
	data, err := os.ReadFile(file)
	s.Must(err)
	return data
}

func (s *site) readShare(share string) (data []byte) {
	s.T.Helper()
	client, file := s.openLog(share)
	defer client.Close()
	for {
		got, err := client.Read(s.Ctx, file, uint64(len(data)), mib)
		s.Must(err)
		if data = append(data, got.Data...); got.EOF {
			return data
		}
	}
}

func (s *site) exportShare(share string) {
	s.T.Helper()
	s.run("share export %s --insecure --client 10.79.0.0/16 --squash none", share)
}

// clonePoint makes the clones from a recovery point.
func (s *site) clonePoint(p api.RecoveryPoint) {
	s.T.Helper()
	for i, name := range originals.luns {
		s.run("clone create %s %s %s %s", name, p.Name, clones.luns[i], forHosts)
	}
	s.run("clone create %s %s %s", originals.share, p.Name, clones.share)
	s.exportShare(clones.share)
}

func (s *site) deleteClones() {
	s.T.Helper()
	for _, name := range clones.luns {
		s.run("volume delete %s --unexport --purge --yes", name)
	}
	s.run("share unexport %s", clones.share)
	s.run("share delete %s --purge --yes", clones.share)
}

// readPoint is readInstant for a recovery point.
func (s *site) readPoint(p api.RecoveryPoint, c content, least int) {
	s.T.Helper()
	s.clonePoint(p)
	s.readInstant(clones, c, least)
	s.deleteClones()
}
