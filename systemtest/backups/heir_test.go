package backups

import (
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

func TestRestoredVolumeOwnsTheBackupsFromWhichItCame(t *testing.T) {
	t.Parallel()
	s, nas := newSite(t, testsite.Options{Nodes: 1}), tempMount(t, "64M")
	paper := sheet(s.Run("repository add nas", nas))

	vm := s.newDisk("vm1", 8*mib, mib)
	monday := slices.Clone(vm.want)
	s.Run("backup create vm1 --name monday")
	vm.write(0, mib)
	s.Run("backup create vm1 --name tuesday")

	s.Run("backup restore vm1 monday --as copy")
	if list := ask[api.BackupList](s, "backup list copy"); len(list.Backups) > 0 {
		t.Errorf("the copy of an existing volume has the backups %+v, want none", list.Backups)
	}
	s.Run("volume delete copy --purge --yes")

	vm.Close()
	s.Run("volume delete vm1 --unexport --purge --yes")
	s.Run("backup restore vm1 monday")
	s.shows(s.Run("backup delete-gone --all --yes"), "no such backups")

	list := ask[api.BackupList](s, "backup list "+ask[api.Volume](s, "volume show vm1").ID)
	if len(list.Backups) != 2 || list.Backups[0].Gone {
		t.Errorf("the restored volume has the backups %+v, want those of monday and tuesday", list.Backups)
	}

	s.newDisk("other", 8*mib, 4096)
	s.Run("backup create other")
	s.idle()

	fresh := newSite(t, testsite.Options{Nodes: 1})
	fresh.Run("repository add nas", nas, "--passphrase-file", s.file(paper.passphrase()))
	fresh.Run("backup restore --all --trial --yes")
	fresh.same("vm1 at the new site", fresh.content("vm1"), monday)

	for _, at := range []*site{s, fresh} {
		last := ask[api.Volume](at, "volume show vm1").Backups
		if len(last) != 1 || last[0].Name != "monday" {
			t.Errorf("the last backups of the restored volume are %+v, want the one from which it came", last)
		}
	}

	s.Run("backup delete vm1 monday --yes")
	s.idle()
	s.shows(s.Run("backup delete-gone --all --yes"), "no such backups")
}

func TestRestoredSiteKeepsTheBackupsOfEachVolumesPredecessors(t *testing.T) {
	t.Parallel()
	s, nas := newSite(t, testsite.Options{Nodes: 1}), t.TempDir()
	paper := sheet(s.Run("repository add nas --yes", nas))

	s.create(api.NewVolume{Name: "vm1", Size: 8 * mib})
	s.Run("backup create vm1 --name monday")
	s.Run("volume delete vm1 --purge --yes")
	s.Run("backup restore vm1 monday")
	s.Run("backup create vm1 --name tuesday")
	s.idle()

	fresh := newSite(t, testsite.Options{Nodes: 1})
	fresh.Run("repository add nas --yes", nas, "--passphrase-file", s.file(paper.passphrase()))
	fresh.Run("backup restore --all --former-cluster-off")

	list := ask[api.BackupList](fresh, "backup list "+ask[api.Volume](fresh, "volume show vm1").ID)
	if len(list.Backups) != 2 || list.Backups[0].Gone {
		t.Errorf("the volume has the backups %+v at the new site, want those of monday and tuesday", list.Backups)
	}
}
