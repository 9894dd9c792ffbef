package backups

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

func TestTrialLeavesTheRepositoryToProduction(t *testing.T) {
	t.Parallel()
	monitor := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(monitor.Close)

	p := newProduction(t, "heartbeat set --yes "+monitor.URL)
	trial := p.secondCluster()

	output := trial.Run("backup restore --all --trial") + trial.Run("status --all") + trial.Run("repository show nas")
	for _, advice := range []string{"take-over", "pmsapp heartbeat"} {
		if strings.Contains(output, advice) {
			t.Errorf("expected a trial to get no advice of %q, got:\n%s", advice, output)
		}
	}

	trial.Refuses("this cluster is a trial", "repository take-over nas --yes")

	trial.Run("repository remove nas --yes")
	trial.Run("repository add nas --yes", p.nas, "--passphrase-file", p.paper)
	trial.Refuses("this cluster is a trial", "repository take-over nas --yes")

	trial.Run("repository set nas --former-cluster-off")
	trial.Run("repository take-over nas --yes")
}

func TestClusterThatHasTakenARepositoryOverMakesNoTrial(t *testing.T) {
	t.Parallel()
	s := newProduction(t).secondCluster()
	s.Run("repository take-over nas --yes")

	s.Refuses("a trial must not write there", "backup restore --all --trial")
	s.Refuses("a trial must not write there", "backup restore erp latest --trial")
}

// The trial's admin wrongly says that production is off, which is as bad as a trial of release 0.8.0.
func TestBackupsOfATrialAreNotTakenForProductions(t *testing.T) {
	t.Parallel()
	p := newProduction(t)
	trial := p.secondCluster()
	trial.Run("backup restore --all --trial")
	trial.shows(trial.Run("backup restore erp latest --as older"), "chosen by that name")

	trial.Run("repository set nas --former-cluster-off")
	trial.Run("repository take-over nas --yes")
	trial.Run("backup create erp --name nightly")
	trial.idle()

	got, err := p.Client().Backup(p.Ctx, api.BackupName{Volume: "erp", Backup: api.LatestBackup})
	if err != nil || got.VolumeID != p.volume("erp").ID {
		t.Errorf("expected the latest backup of production's erp, got %+v and %v", got, err)
	}

	third := p.secondCluster()
	third.Refuses("began as a trial restore", "backup restore --all --former-cluster-off")

	runs := ask[[]api.BackupRun](third, "backup list --runs")
	third.Run("backup restore --all --former-cluster-off --run " + runs[0].Name)
	third.equal("erp", third.login("erp", initiator.DiskConfig{}), p.erp.want)

	if id := third.volume("erp").ID; id != p.volume("erp").ID {
		t.Errorf("expected production's erp from its run, got the volume %s", id)
	}
}

func TestRestoredVolumeGetsOnlyTheAccessThatWasNotRevoked(t *testing.T) {
	t.Parallel()
	p := newProduction(t, "host add contractor --iqn iqn.2026-11.test:contractor --address 127.0.0.77",
		"host add pve --iqn iqn.2026-11.test:pve --address 127.0.0.78",
		"lun map "+guestDisk+" pve", "lun unmap "+guestDisk+" pve --yes", // A revocation that was taken back.
		"lun map "+guestDisk+" pve", "lun map "+guestDisk+" contractor --yes")

	hostsAfterRestore := func(flags string) (names []string) {
		p.Run("volume delete " + guestDisk + " --unexport --purge --yes")
		p.Run("backup restore --all --yes " + flags)

		for _, m := range p.volume(guestDisk).Maps {
			names = append(names, m.Host)
		}

		return names
	}

	p.Run("lun unmap " + guestDisk + " contractor --yes")
	p.Run("host remove contractor --yes")

	if got := hostsAfterRestore("--accept unsafe-place"); len(got) != 1 || got[0] != "pve" {
		t.Errorf("expected only pve to get the volume back, got %q", got)
	}

	if got := hostsAfterRestore("--accept widens-access"); len(got) != 2 {
		t.Errorf("expected both hosts to get the volume with the acceptance, got %q", got)
	}
}

func TestDeletedBackupIsNoGoodRun(t *testing.T) {
	t.Parallel()
	s := newSite(t, testsite.Options{Nodes: 1})
	s.Run("repository add nas --yes", t.TempDir())
	s.newDisk("erp", 8*mib, 4096).Close()

	lastRun := func() time.Time { return ask[api.Repository](s, "repository show nas").LastRun }

	s.Run("backup create erp --name older")
	s.idle()
	older := lastRun()

	s.Run("backup create erp --name before-upgrade")
	s.idle()
	s.Run("backup delete erp before-upgrade --yes")
	s.AwaitTrue("the older backup to be the last good run", func() bool { return lastRun().Equal(older) })

	s.Run("backup delete erp older --yes")
	s.shows(s.Run("status --all"), "no run is complete yet")
	s.AwaitTrue("the run to leave the list", func() bool {
		return len(ask[[]api.BackupRun](s, "backup list --runs")) == 0
	})
}
