package proxmox

import (
	"crypto/rand"
	"flag"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

var gib = flag.Int("gib", 1, "how many GiB of data the guest of BenchmarkStartFromBackup has")

// BenchmarkStartFromBackup measures the time from the command until a guest has booted from its backup in a directory,
// and writes. The first start finds the repository closed.
func BenchmarkStartFromBackup(b *testing.B) {
	needs(b)
	s := newSite(b, program.Cluster(b, local.Config{Nodes: 1}))
	disk := s.do("alloc_image", pms, s.storage, "100", "raw", nil, *gib<<20)
	data := make([]byte, 128<<20)
	for off := 0; off < *gib<<30; off += len(data) {
		s.must(rand.Read(data))
		s.put("data", string(data))
		s.must(nil, s.qemu(disk, fmt.Sprintf("write -s %s/data %d %d", s.root, off, len(data))))
	}
	s.install(disk)
	s.put(configOf("100"), fmt.Sprintf(web, 32))
	s.tells(1, "")
	s.must(s.c.Client().AddRepository(b.Context(),
		api.NewRepository{Name: "nas", Address: filepath.Join(b.TempDir(), "backups"), Node: "node1"}))
	s.backUp("nas", "first", time.Hour)
	for id := 200; b.Loop(); id++ {
		s.fromBackup(id).off()
	}
}
