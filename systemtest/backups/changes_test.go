package backups

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/backupservers"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestChanges: after all that can happen to a volume, its next backup has its bytes, and reads little where a base is
// left (invariant 34). The repository is behind SFTP.
func TestChanges(t *testing.T) {
	t.Parallel()
	server, s := backupservers.SFTP(t), newSite(t, testsite.Options{Nodes: 3, Witness: true})
	shown := s.Refuses("--fingerprint "+server.Fingerprint, "repository add nas", server.Address)
	add := "repository add nas " + server.Address + " --fingerprint "
	s.Refuses("known fingerprint", add+"SHA256:"+strings.Repeat("A", 43))
	key := sheet(shown).lines("ssh-")[0]
	s.Refuses(key, add+server.Fingerprint)
	server.Allow(t, "ssh-"+key)
	paper := sheet(s.Run(add + server.Fingerprint))
	s.shows(s.Run("repository show nas"), key, "whoever takes over the cluster can destroy")

	mostRead := map[string]int64{} // by the name of the backup
	backUp := func(volume, name string, want []byte, read int64) {
		t.Helper()
		mostRead[name] = read
		s.Run("backup create " + volume + " --name " + name)
		s.restores(volume, "latest", want)
	}
	away := func(d *disk, volume string) {
		d.Close()
		s.Run("lun unexport " + volume)
	}
	vm := s.newDisk("vm1", 8*mib+512, 8*mib+512)
	s.Run("snapshot create vm1 --name gold")
	gold := slices.Clone(vm.want)
	s.Run("backup create vm1 --name first")

	s.Run("clone create vm1 gold clone")
	backUp("clone", "cloned", gold, 9*mib)

	away(vm, "vm1")
	s.Run("volume resize vm1 70M")
	s.Run("volume rename vm1 web")
	s.Run("lun export web --everybody --yes")
	vm.Disk = s.login("web", initiator.DiskConfig{})
	vm.want = append(vm.want, make([]byte, 70*mib-len(vm.want))...)
	vm.write(65*mib, 4096)
	s.Must(vm.Zero(t.Context(), mib, mib))
	clear(vm.want[mib : 2*mib])
	backUp("web", "grown", vm.want, 3*mib)
	s.restores("web", "first", gold)

	away(vm, "web")
	s.Run("snapshot restore web gold --yes")
	copy(vm.want, gold)
	clear(vm.want[len(gold):])
	s.Run("lun export web --everybody --yes --paths nodes")
	other := s.Nodes[1-s.Index(s.idle().Leader)]
	s.shows(s.Run("volume set web --server "+other.Name), other.Name)
	vm.Disk = s.login("web", initiator.DiskConfig{})
	vm.write(4*mib, 4096)
	backUp("web", "elsewhere", vm.want, 3*mib)

	vm.Close()
	s.Run("volume delete web --unexport")
	s.shows(s.Run("backup list web"), "the volume is not in this cluster")
	s.Run("volume restore web")
	backUp("web", "untrashed", vm.want, 9*mib)

	// A new volume under the old name shares nothing with the old one but the name.
	s.Run("volume delete web --purge --yes")
	again := s.newDisk("web", 8*mib, 4096)
	backUp("web", "anew", again.want, mib)
	s.restores("web", "untrashed", vm.want)

	s.Run("backup delete web first --yes")
	list := ask[api.BackupList](s, "backup list").Backups
	for _, b := range list {
		if b.Read > mostRead[b.Name] || b.Sent > mib { // All have nearly the same chunks as those of the first one.
			t.Errorf("this backup has read more than %d bytes, or has sent much: %+v", mostRead[b.Name], b)
		}
	}
	if len(list) != len(mostRead) {
		t.Errorf("%+v", list)
	}

	own := repository.NewSSHKey([]byte("of the admin"))
	public, err := repository.PublicKey(own)
	s.Must(err)
	server.Allow(t, public)
	s.same("the browsed image", s.browse("clone/latest/clone.img", server.Address, "--ssh-key-file", s.file(own),
		"--fingerprint", paper.lines("Server key:")[0], "--passphrase-file", s.file(paper.passphrase())), gold)
}

// TestFullPool: a backup that is slow holds no space. When a host needs it, the snapshot is deleted, and the backup is
// aborted (invariant 39). The next backup is right.
func TestFullPool(t *testing.T) {
	t.Parallel()
	pool := tempMount(t, "128M")
	s := newSite(t, testsite.Options{Nodes: 1, Pool: testsite.Pools(pool)})
	s.Run("repository add usb --limit 100K", filepath.Join(t.TempDir(), "backups"))
	const size = 72 * mib
	vm := s.newDisk("vm1", size, size)
	job := ask[api.BackupJob](s, "backup create vm1 --no-wait")
	s.sending()
	s.listsTask(job)
	for off := 0; off < size; off += mib {
		vm.write(off, mib)
	}
	s.idle()
	if j, err := s.Client().BackupJob(t.Context(), job.ID); err != nil || j.State != api.JobFailed {
		t.Errorf("%+v, %v", j, err)
	}
	if list := ask[api.BackupList](s, "backup list"); len(list.Backups) > 0 {
		t.Errorf("%+v", list)
	}
	s.Must(vm.Zero(t.Context(), 4*mib, size-4*mib))
	clear(vm.want[4*mib:])
	s.Run("repository set usb --limit 0")
	s.Run("backup create vm1")
	s.restores("vm1", "latest", vm.want)
}
