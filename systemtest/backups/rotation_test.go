package backups

import (
	"errors"
	"slices"
	"syscall"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestRotation: one schedule has a NAS, and two disks that take turns at one mount point. Nothing looks like a failure,
// each disk gets only what has changed since its last turn, and one of them restores the site from one instant.
func TestRotation(t *testing.T) {
	t.Parallel()
	disks := map[string]string{"usb1": tempMount(t, "64M"), "usb2": tempMount(t, "64M")}
	nas, port := tempMount(t, "64M"), tempMount(t, "1M")
	s := newSite(t, testsite.Options{Nodes: 1})
	plug := func(name string) {
		s.awaitWithLeader("the work with the disk to end", func(api.Status) bool {
			all, err := s.Client().AllTasks(t.Context())
			return err == nil && len(all) == 0
		})
		s.Must(syscall.Unmount(port, syscall.MNT_DETACH))
		s.Must(syscall.Mount(disks[name], port, "", syscall.MS_BIND, ""))
	}
	add := func(name string, more ...string) sheet {
		paper := sheet(s.Run("repository add "+name, more...))
		_, err := s.Client().ConfirmSheet(t.Context(), name, paper.passphrase())
		s.Must(err)
		return paper
	}
	add("nas", nas)
	plug("usb1")
	paper := add("usb1", port, "--removable")
	plug("usb2")
	add("usb2", port, "--removable")
	db := s.newDisk("db", 8*mib, 4*mib)
	s.newDisk("log", 8*mib, 4096)
	s.shows(s.Run("schedule create nightly --volumes * --every 1d --keep-last 5 --backup-to usb1,nas,usb2"),
		"usb1 or usb2, nas")
	for _, disk := range []string{"usb1", "usb2", "usb1"} {
		plug(disk)
		db.write(0, 4096)
		s.Run("schedule run nightly")
		st := s.idle()
		for _, r := range st.Backups.Repositories {
			if r.Trouble != "" || r.Away != (r.Removable && r.Name != disk) {
				t.Errorf("with %s: %+v", disk, r)
			}
		}
		to := ask[api.Schedule](s, "schedule show nightly").Destinations
		if len(to) != 2 || to[0].State != api.DestinationOK || to[1].State != api.DestinationOK {
			t.Errorf("with %s: %+v", disk, to)
		}
		s.restores("db", "latest", db.want)
	}
	if b := ask[api.Backup](s, "backup show db latest"); b.Repository != "usb1" || b.Read > mib {
		t.Errorf("the disk that is back has got %+v", b)
	}
	s.shows(s.Run("backup list"), "usb2 is unplugged")
	s.shows(s.Run("status --all"), "usb2 (unplugged)")
	s.Refuses("--from", "backup delete db latest --yes")

	night := slices.Clone(db.want)
	db.write(0, 4096)
	s.Run("backup create db --to usb1 --name noon")
	s.idle()
	fresh := newSite(t, testsite.Options{Nodes: 1})
	fresh.Run("repository add usb1 --removable", port, "--passphrase-file", s.file(paper.passphrase()))
	fresh.shows(fresh.Run("backup restore --all --dry-run"), "Run noon has", "restore with --run nightly-")
	fresh.Refuses("--together takes the earlier run", "backup restore --all --yes")
	if _, err := fresh.Client().RestoreSite(t.Context(), "usb1", api.RestoreSite{}); !errors.Is(err, api.ErrConflict) {
		t.Errorf("a restore through REST that names no run gives %v, want a refusal", err)
	}
	fresh.Refuses("takes no --run", "backup restore --all --together --run noon")
	fresh.shows(fresh.Run("backup restore --all --together --trial --yes"), "--run noon",
		"also made backups to nas and usb2")
	fresh.same("db", fresh.content("db"), night)
}
