package catalog

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// harmlessWhileSuspended has the commands that can name a volume, and need no guard, by the reason.
var harmlessWhileSuspended = map[string]string{
	"they manage the replicas, which a suspended volume needs like any other": `AddMember AddReplica BeginCopy
		CancelPoolMove DropReplica EndSource ForgetReplica MoveToPool RecallReplica RecordScrub RecordServed
		RelocateReplica RemoveMember RescueReplica KeepBlocks RetireReplica RivalForce SetCompleteSnapshots SetFlatten
		SetVolatile SetVolumeClass SetWanted SwitchPool AddFoundSnapshot
		RecordProgress AdvanceCursors BeginScrub EndScrub SetScrubDeadline RecordPruned PutRemoval
		RemoveIdleMember RemoveIdleUnfenced EndEligibility ConfirmServers ReadmitReplicas`,
	"they only take access away": `RemoveExport UnexportShare UnexportSnapshot UnmapLUN Withdraw
		ChangeSources`,
	"only a host that is logged in causes them":                         `ChangeOutcomes ChangeReservations`,
	"a demoted share saves its tree for the last cut":                   `ChangeTree`,
	"no host reaches it before a promotion, which bars the hosts again": `FenceHosts LiftBar`,
	"it voids the copy of a standby volume":                             `ForceVolume`,
	"they add a volume; a clone needs an existing snapshot":             `AdoptVolume CreateVolume`,
	"they are about the trash, which a volume reaches only by DeleteVolume": `ActivateTrashed PurgeForSpace PurgeVolume
		RestoreVolume ConfirmPurges`,
	"no schedule covers a suspended volume, and these concern its earlier snapshots and backups": `BackupsChecked
		BackupsDeleted DeleteBackups PruneBackups PruneSnapshots RecordFreezes RepeatBackup`,
	"a volume that is being restored cannot be demoted": `RestoreDone RestoreFailed RestoreProgress ResumeRestore
		SwitchRestore OpenImport CheckpointImport FinishImport`,
	"they only record something about the volume": `AddEvents KeepVolume RecordBootTest ReportConnector SetAlarms
		SetPreferredServers RaiseIncident AcknowledgeIncidents RecordCorruption AcceptLoss TrackTasks EndFileRestore`,
	"they are the pair's own commands": `ActivateVolumes BeginCopies DemoteVolumes MakeShare RecordCopies SaveCut
		TrashStandbyVolume HoldServedVolumes`,
}

func canNameVolume(t reflect.Type, depth int) bool {
	switch {
	case t == reflect.TypeFor[ids.Volume]():
		return true
	case depth > 6:
		return false
	}
	switch t.Kind() {
	case reflect.Map:
		return canNameVolume(t.Key(), depth+1) || canNameVolume(t.Elem(), depth+1)
	case reflect.Pointer, reflect.Slice:
		return canNameVolume(t.Elem(), depth+1)
	case reflect.Struct:
		for f := range t.Fields() {
			if canNameVolume(f.Type, depth+1) {
				return true
			}
		}
	}
	return false
}

// TestSuspendedVolumes: each command that can name a volume is refused for a standby volume and for a demoted one, also
// within another command, or is listed as harmless.
func TestSuspendedVolumes(t *testing.T) {
	m := newMachine(t)
	_, v := m.three()
	m.do(FinishUpgrade{To: Version})
	id, epoch, point := v.ID, m.s.Epoch, ids.New()
	take := func(by SnapshotCreator, to ids.ID) Body {
		return TakeSnapshot{Epoch: epoch, By: by, BackupTo: to, Points: []SettledPoint{{Volume: id}}}
	}
	refused := []Body{SetMapReadOnly{Epoch: 1, Volume: id, Host: "h"},
		SetExport{epoch, Export{Volume: id}}, ExportShare{epoch, ShareExport{Volume: id}},
		MapLUN{Epoch: epoch, Volume: id}, ExportSnapshot{Epoch: epoch, Volume: id}, BeginRollback{Epoch: epoch,
			Volume: id},
		RenameVolume{epoch, id, "other"}, SetLabels{Volume: id}, SetGuest{Volume: id}, SetDurability{Volume: id},
		ResetShareClock{Epoch: epoch, Volume: id}, BeginFileRestore{Volume: id}, SetUserQuotas{Volume: id},
		SetUse{Volume: id}, SetServer{Volume: id}, DeleteVolume{Epoch: epoch, Volume: id},
		ResizeVolume{Epoch: epoch, Volume: id, Size: 1 << 40}, take(ByPerson, ids.ID{}), take(BySchedule, ids.ID{}),
		take(ByItself, ids.New()), RevokeAccess{Serving: m.s.Volumes[id].Servings,
			BeginRollback: &BeginRollback{Epoch: epoch, Volume: id}}}
	ofPoints := []Body{DropSnapshot{Epoch: epoch, Volume: id, Snapshot: point},
		SetSnapshot{Epoch: epoch, Volume: id, Snapshot: point}}
	m.s = m.s.clone()
	m.s.setSnapshots(id, []Snapshot{{ID: point, Volume: id, By: ByRecoveryPoint}})
	for want, suspend := range map[error]func(*Volume){ErrDemoted: func(v *Volume) { v.Demoted = true },
		ErrStandby: func(v *Volume) { v.Standby = &StandbyVolume{Name: "vm1"} }} {
		w := m.s.Volumes[id]
		w.Demoted, w.Standby = false, nil
		suspend(&w)
		m.s.setVolume(w)
		for _, b := range refused {
			m.fails(want, b)
			m.fails(want, Batch{b})
			if err := m.s.View().DryRun(b, m.at); !errors.Is(err, want) {
				t.Errorf("the dry run of %T: %v", b, err)
			}
		}
		for _, b := range ofPoints {
			if w.Standby != nil {
				m.fails(errInPoint, b)
			}
		}
		if (&Schedule{Volumes: []string{"*", w.Name}}).Covers(w) || !w.PreferredServer().IsZero() {
			t.Error("a schedule covers it, or another node is to serve it")
		}
	}

	// It needs BeginRollback, and a volume that is being rolled back is not demoted.
	known := []string{"FinishRollback"}
	for _, names := range harmlessWhileSuspended {
		known = append(known, strings.Fields(names)...)
	}
	for _, b := range slices.Concat(refused, ofPoints) {
		known = append(known, reflect.TypeOf(b).Name())
	}
	for _, c := range commandTypes() {
		b, err := c.read([]byte("null"))
		if err != nil {
			t.Fatal(err)
		}
		if of := reflect.TypeOf(b); canNameVolume(of, 0) != slices.Contains(known, of.Name()) {
			t.Errorf("%s: if it can name a volume, add it to guardSuspended, or say here why it is harmless", of.Name())
		}
	}
}

// TestStandbyNeedsTheUpgrade: no older kind of command brings anything about a standby site into an older catalog.
func TestStandbyNeedsTheUpgrade(t *testing.T) {
	m := newMachine(t)
	m.three()
	m.do(FinishUpgrade{To: StandbySince - 1})
	for _, b := range []Body{InviteStandby{}, EndPairing{}, TakeSnapshot{By: ByStandby},
		TakeSnapshot{By: ByRecoveryPoint},
		CreateVolume{Volume: Volume{Standby: &StandbyVolume{}}}} {
		m.fails(ErrUnfinished, b)
	}
}
