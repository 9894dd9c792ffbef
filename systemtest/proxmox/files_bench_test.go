package proxmox

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/systemtest/rig/backupservers"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// BenchmarkFileFromBackup measures how much a new cluster reads from a repository for one file of 1 MiB, in a disk with
// -gib GiB of such files. To save space, each 256 KiB of the other files has only 4 KiB of random data. So the
// repository has as many different chunks and as large an index as with real data, but its chunks compress well. The
// result makes up for that: it adds the uncompressed size of all that the host has read to the repository's traffic.
func BenchmarkFileFromBackup(b *testing.B) {
	needsGuestfish(b)
	dir, server, binary := b.TempDir(), backupservers.SFTP(b), program.BuildForBackups(b)
	want := fullDisk(b, dir)
	var fromRepository, toHost atomic.Int64
	place := api.NewRepository{Name: "nas",
		Address: strings.Replace(server.Address, server.Endpoint, counted(b, server.Endpoint, &fromRepository),
			1),
		PrivateKey: repository.NewSSHKey(want), Fingerprint: server.Fingerprint}
	public, err := repository.PublicKey(place.PrivateKey)
	s := newSite(b, testsite.New(b, testsite.Options{Binary: binary, Nodes: 1}))
	s.Must(err)
	server.Allow(b, public)
	s.upload("100", filepath.Join(dir, "root.img"))
	s.upload("100", filepath.Join(dir, "other.img"))
	s.put(configOf("100"), "scsi0: pmsapp-test:vm-100-disk-0\nscsi1: pmsapp-test:vm-100-disk-1\n")
	s.reports(1, "")
	added, err := s.Client().AddRepository(b.Context(), place)
	s.Must(err)
	s.backUp("nas", "first", time.Hour)
	s.Must(s.Kill(0))
	place.Passphrase = added.Sheet.Passphrase
	for b.Loop() {
		s := newSite(b, testsite.New(b, testsite.Options{Binary: binary, Nodes: 1}))
		s.setProgram("pmsapp", "exec "+binary+` "$@"`)
		fromRepository.Store(0)
		toHost.Store(0)
		s.Succeeds(s.Client().AddRepository(b.Context(), place))
		s.Run("repository set --former-cluster-off", place.Name)
		_, s.storage["port"], _ = net.SplitHostPort(counted(b, s.Nodes[0].Config.Address.API, &toHost))
		s.drop("run/pmsapp-proxmox/backups.sock")
		s.serveBackups()
		s.guests(0, "files 100 get /data/0/wanted --to "+s.root)
		if got, err := os.ReadFile(filepath.Join(s.root, "wanted")); err != nil || !bytes.Equal(got, want) {
			b.Fatalf("the file is wrong: %v", err)
		}
	}
	traffic, parts := float64(fromRepository.Load())/(1<<20), float64(toHost.Load())*3/4/(1<<20) // REST uses Base64.
	b.ReportMetric(traffic, "MiB-traffic")
	b.ReportMetric(parts, "MiB-to-host")
	b.ReportMetric(100*(traffic+parts)/float64(*gib<<10), "%-of-data")
}

// fullDisk makes root.img, and returns the content of the wanted file. With other.img as a second disk, libguestfs has
// to search for the operating system.
func fullDisk(b *testing.B, dir string) []byte {
	shell(b, dir, fmt.Sprintf("mkfs.ext4 -q other.img 8M; mkfs.ext4 -q root.img %dG; mkdir m; mount -o loop root.img m",
		*gib+*gib/5+1))
	defer shell(b, dir, "umount m")
	shell(b, dir, "mkdir m/etc m/bin; echo /dev/sda / ext4 defaults 0 1 >m/etc/fstab")
	data := make([]byte, 1<<20)
	for i := range *gib << 10 {
		folder := filepath.Join(dir, "m/data", fmt.Sprint(i/256))
		err := os.MkdirAll(folder, 0o755)
		f, createErr := os.Create(filepath.Join(folder, fmt.Sprint(i)))
		err = errors.Join(err, createErr, syscall.Fallocate(int(f.Fd()), 0, 0, 1<<20))
		for at := int64(0); at < 1<<20; at += 256 << 10 {
			_, _ = rand.Read(data[:4096])
			_, writeErr := f.WriteAt(data[:4096], at)
			err = errors.Join(err, writeErr)
		}
		if err = errors.Join(err, f.Close()); err != nil {
			b.Fatal(err)
		}
	}
	_, _ = rand.Read(data)
	if err := os.WriteFile(filepath.Join(dir, "m/data/0/wanted"), data, 0o600); err != nil {
		b.Fatal(err)
	}
	return data
}

// counted returns the address of a proxy that counts the bytes which a server sends.
func counted(b *testing.B, server string, sent *atomic.Int64) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = l.Close() })
	go func() {
		for in, err := l.Accept(); err == nil; in, err = l.Accept() {
			go pass(countingConn{in, sent}, []string{server})
		}
	}()
	return l.Addr().String()
}

type countingConn struct {
	net.Conn
	written *atomic.Int64
}

func (c countingConn) Write(p []byte) (int, error) {
	c.written.Add(int64(len(p)))
	return c.Conn.Write(p)
}
