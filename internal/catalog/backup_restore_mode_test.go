package catalog

import (
	"net/netip"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestNoHostGetsAForeignIDBeforeTheConfirmation(t *testing.T) {
	m, _, like, j := withRepository(t)
	backup := m.backUp("b", like.ID)
	m.do(FinishUpgrade{To: Version})
	m.do(PutHost{Host{Name: "h", IQNs: []string{"iqn.h"}}})

	rules := []ShareRule{{Clients: netip.MustParsePrefix("192.0.2.0/24"), Squash: SquashNone}}
	restore := func(name string, g RestoreState) ids.Volume {
		g.Backup, g.HasForeignID = backup, true
		v, job := m.restoring(like, name, g.Share != nil, g)
		m.do(RestoreDone{RestoreJob: job})

		return v.ID
	}
	exported := restore("exported", RestoreState{Export: &Export{}})
	mapped := restore("mapped", RestoreState{Maps: []Mapping{{Host: "h", LUN: 1}}})
	share := restore("share", RestoreState{Share: &ShareExport{Rules: rules}})
	expectOpen := func(want int) {
		t.Helper()
		if got := len(m.s.Exports) + len(m.s.Maps) + len(m.s.Shares); got != want {
			t.Fatalf("expected %d volumes to be open, got %d", want, got)
		}
	}

	m.do(SetRestoreMode{j.Repository, RestoreTrial})
	m.fails(ErrWithheld, SetExport{1, Export{Volume: exported}})
	m.fails(ErrWithheld, MapLUN{1, mapped, Mapping{Host: "h"}})
	m.fails(ErrWithheld, ExportShare{1, ShareExport{share, rules}})
	expectOpen(0)

	m.do(SetRestoreMode{j.Repository, RestoreReal})
	expectOpen(3)

	m.do(RemoveExport{Epoch: 1, Volume: exported})
	m.do(SetRestoreMode{j.Repository, RestoreReal})
	expectOpen(2)

	restore("later", RestoreState{Export: &Export{}})
	expectOpen(3)

	m.do(WriterFound{RepositoryJob: j})
	restore("of-a-third-cluster", RestoreState{Export: &Export{}})
	expectOpen(3)
}

func TestStandbyGetsAForeignIDOnlyAfterTheConfirmation(t *testing.T) {
	m, _, like, j := withRepository(t)
	backup := m.backUp("b", like.ID)
	m.do(FinishUpgrade{To: Version})

	v, job := m.restoring(like, "restored", false, RestoreState{Backup: backup, HasForeignID: true})
	expectCovered := func(want bool, when string) {
		t.Helper()
		invitation := Invitation{Volumes: []string{"*"}}
		if got := invitation.Covers(m.s.Volumes[v.ID]); got != want {
			t.Errorf("%s: expected the volume to be paired: %t, got %t", when, want, got)
		}
	}
	expectCovered(false, "during the restore")

	m.do(RestoreDone{RestoreJob: job})
	expectCovered(false, "while it is withheld")

	m.do(SetRestoreMode{j.Repository, RestoreReal})
	expectCovered(true, "after the confirmation")
}

func TestRepeatedSiteRestoreKeepsItsStepsOnlyWhileItRuns(t *testing.T) {
	m, _, _, j := withRepository(t)
	m.do(FinishUpgrade{To: Version})
	begin := func(attempt byte, owed ...StepID) {
		m.do(BeginSiteRestore{Repository: j.Repository, Attempt: ids.ID{attempt}, Run: ids.ID{1}, Owed: owed})
	}

	begin(1, 7, 5)
	m.do(AdvanceSiteRestore{Repository: j.Repository, Attempt: ids.ID{1}, Done: []StepID{7},
		Failures: []StepFailure{{5, "refused"}}})
	begin(2, 3)
	g := m.offsite().SiteRestore
	if g.ID != (ids.ID{1}) || !g.Owes(5) || !g.Owes(3) || !g.HasDone(7) || g.FailureOf(5) != "" {
		t.Errorf("expected the first restore with all its steps and without its failure, got %+v", g)
	}

	m.fails(ErrNotWanted, AdvanceSiteRestore{Repository: j.Repository, Attempt: ids.ID{1}, Ends: true})
	m.do(AdvanceSiteRestore{Repository: j.Repository, Attempt: ids.ID{2}, Ends: true})
	begin(3)
	if g = m.offsite().SiteRestore; g.ID != (ids.ID{3}) || g.HasDone(7) || !g.IsRunning() {
		t.Errorf("expected a new restore, got %+v", g)
	}
}
