package backups

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// production is a running cluster with a complete run of the exported volumes erp and web, and of a guest's disk.
type production struct {
	*site
	erp        *disk
	nas, paper string
}

const guestDisk = "pms-vm-100-disk-0"

func newProduction(t *testing.T, prepare ...string) production {
	p := production{site: newSite(t, testsite.Options{Nodes: 1}), nas: t.TempDir()}
	p.paper = p.file(p.Run("repository add nas --yes", p.nas))

	p.erp = p.newDisk("erp", 8*mib, mib)
	p.newDisk("web", 8*mib, 4096).Close()
	p.create(api.NewVolume{Name: guestDisk, Size: 8 * mib})
	for _, command := range prepare {
		p.Run(command)
	}

	p.Run("backup create erp web " + guestDisk + " --name nightly")
	p.idle()

	return p
}

// secondCluster starts a cluster that has only the repository.
func (p production) secondCluster() *site {
	s := newSite(p.T.(*testing.T), testsite.Options{Nodes: 1})
	s.Run("repository add nas --yes", p.nas, "--passphrase-file", p.paper)

	return s
}

// restoreGuestDisk does what the Proxmox plugin does.
func (s *site) restoreGuestDisk() error {
	return s.Client().RestoreGuestDisk(s.Ctx, api.RestoreGuestDisk{Prefix: "pms-", Repository: "nas", Run: "nightly",
		Volume: guestDisk, As: guestDisk})
}

func (s *site) volume(name string) api.Volume { return ask[api.Volume](s, "volume show "+name) }

func TestEachRestoreOfATrialGetsANewID(t *testing.T) {
	t.Parallel()
	p := newProduction(t)
	trial := p.secondCluster()

	if err := trial.restoreGuestDisk(); !errors.Is(err, api.ErrConflict) {
		t.Errorf("expected a plugin's restore to be refused until the mode is chosen, got %v", err)
	}

	trial.Run("backup restore web latest --trial")
	trial.Must(trial.restoreGuestDisk())
	trial.shows(trial.Run("backup restore --all"), "This is a trial")
	trial.Refuses("repository set nas", "backup restore --all --former-cluster-off")

	for _, name := range []string{"erp", "web", guestDisk} {
		if id := trial.volume(name).ID; id == p.volume(name).ID {
			t.Errorf("expected a new id for %s, got %s in both clusters", name, id)
		}
	}

	d := trial.login("erp", initiator.DiskConfig{})
	trial.equal("erp", d, p.erp.want)
	if serial := trial.serial(d); bytes.Equal(serial, p.serial(p.erp.Disk)) {
		t.Errorf("expected two serial numbers, got %q twice", serial)
	}
}

func TestRealRestoreOpensNoExportBeforeTheConfirmation(t *testing.T) {
	t.Parallel()
	p := newProduction(t)
	s := p.secondCluster()

	s.shows(s.Run("backup restore web latest"), "--former-cluster-off")
	s.Refuses("the exports stay closed", "backup restore --all --from nas --together --yes")

	for _, name := range []string{"erp", "web", guestDisk} {
		if v := s.volume(name); v.ID != p.volume(name).ID || v.LUN != nil {
			t.Errorf("expected %s with its old id and without an export, got %+v", name, v)
		}
		s.Refuses("repository set nas --former-cluster-off", "lun export --everybody --yes "+name)
	}

	s.warns("volume-withheld")
	s.Run("repository set nas --former-cluster-off")
	if status := s.idle(); testsite.HasAlert(status, "volume-withheld") {
		t.Errorf("expected the confirmation to end the warning, got %q", status.Warnings)
	}

	s.equal("erp", s.login("erp", initiator.DiskConfig{}), p.erp.want)
	s.Run("lun export --everybody --yes web")
}

func TestRestoreThatSkipsAVolumeWithABackupFails(t *testing.T) {
	t.Parallel()
	s := newProduction(t).secondCluster()
	s.create(api.NewVolume{Name: "erp", Size: 8 * mib})

	s.Refuses("the backups of erp are not restored", "backup restore --all --former-cluster-off")

	s.Run("volume rename erp empty")
	s.Run("backup restore --all")
}

func TestRestoreGivesNoRevokedAccessBack(t *testing.T) {
	t.Parallel()
	p := newProduction(t, "host add contractor --iqn iqn.2026-11.test:contractor --address 127.0.0.77",
		"lun map "+guestDisk+" contractor")
	p.erp.Close()
	for _, command := range []string{"lun unexport erp", "lun unmap " + guestDisk + " contractor",
		"host remove contractor", "volume delete web --unexport"} {
		p.Run(command + " --yes")
	}

	// --accept replaces the harms that all tests accept, and --yes does not give revoked access back.
	const restore = "backup restore --all --accept unsafe-place --yes"
	p.shows(p.Run(restore), "--accept widens-access")
	if p.volume("web").LUN == nil || p.volume("erp").LUN != nil || len(ask[[]api.Host](p.site, "host list")) > 0 {
		t.Errorf("expected only web to be exported, got:\n%s%s", p.Run("lun list"), p.Run("host list"))
	}

	p.Run("lun unexport web --yes")
	p.Run(restore)
	if p.volume("web").LUN != nil {
		t.Error("expected the restored volume to get its export only once")
	}

	p.Run("backup restore --all --accept widens-access")
	if p.volume("erp").LUN == nil || len(p.volume(guestDisk).Maps) != 1 {
		t.Errorf("expected the accepted access to be back, got:\n%s", p.Run("lun list"))
	}
}

func TestLeaderFinishesARestoreWithoutItsClient(t *testing.T) {
	t.Parallel()
	p := newProduction(t, "volume set erp --server node1", nightly("nas"))
	s := p.secondCluster()

	s.Run("backup restore --all --former-cluster-off --no-wait")
	s.Run("schedule delete nightly --yes")
	s.Must(s.Kill(0))
	s.Must(s.Start(0))

	s.awaitWithLeader("the setting that needs the whole volume", func(status api.Status) bool {
		return slices.ContainsFunc(status.Volumes, func(v api.Volume) bool { return v.Name == "erp" && v.Server != "" })
	})
	s.AwaitTrue("the end of the task", func() bool {
		tasks, err := s.Client().AllTasks(s.Ctx)
		return err == nil && !slices.ContainsFunc(tasks, func(x api.Task) bool { return x.Kind == api.TaskSiteRestore })
	})
	s.equal("erp", s.login("erp", initiator.DiskConfig{}), p.erp.want)

	s.Succeeds(s.Client().RestoreSite(s.Ctx, "nas", api.RestoreSite{})) // as a client of 0.7.0 repeats the call
	s.Refuses("nightly", "schedule show nightly")
}
