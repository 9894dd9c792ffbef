package catalog

import (
	"reflect"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// stepsBack has each step that takes a volume's content back. A step does what has to precede it, and returns its
// command. The volume is served, and has a snapshot.
var stepsBack = map[string]func(m *machine, v Volume) Body{
	"rollback": func(m *machine, v Volume) Body {
		if v.Share {
			return nil // it restores files
		}

		x := m.s.Snapshots[v.ID][0]

		return BeginRollback{Epoch: 1, Volume: v.ID, Rollback: Rollback{To: x.ID, Before: x.ID}}
	},
	"rollback in place": func(m *machine, v Volume) Body {
		b := BeginRollback{Epoch: 1, Volume: v.ID, Rollback: Rollback{To: m.s.Snapshots[v.ID][0].ID, Discard: true}}
		if v.Share {
			b.Tree, _ = m.stageOneFile(v)
		}

		return b
	},
	"replacement of a scratch clone": func(m *machine, v Volume) Body {
		if m.s.Upgraded < HostFenceSince {
			return nil // it is refused
		}

		return FenceHosts{v.ID}
	},
	"force": forceToFirst,
	"force after a restore of the catalog or a forced quorum": func(m *machine, v Volume) Body {
		m.changeVolume(v.ID, func(v *Volume) { *v = v.asForeign() })
		return forceToFirst(m, m.s.Volumes[v.ID])
	},
	"restore from a backup": func(m *machine, v Volume) Body {
		m.changeVolume(v.ID, func(v *Volume) { v.Restoring = &RestoreState{} })
		return RestoreDone{RestoreJob: RestoreJob{1, v.ID, v.Lineage}}
	},
	"promotion, failback or rollback of a site": func(m *machine, v Volume) Body {
		return ActivateVolumes{Epoch: 1, Promotion: m.promote(v, PromotionRollingBack),
			Volumes: []ActivatedVolume{{Volume: v.ID, Lineage: v.Lineage}}}
	},
	"failback into the trash": func(m *machine, v Volume) Body {
		return TrashStandbyVolume{Epoch: 1, Promotion: m.promote(v, PromotionExporting), Volume: v.ID,
			Lineage: v.Lineage}
	},
}

func forceToFirst(_ *machine, v Volume) Body {
	return ForceVolume{Epoch: 1, Volume: v.ID, Version: v.Version, Place: v.Replicas[0], From: v.Lineage,
		Lineage: ids.NewLineage()}
}

func (m *machine) changeVolume(id ids.Volume, change func(*Volume)) {
	m.s = m.s.clone()
	v := m.s.Volumes[id]
	change(&v)
	m.s.setVolume(v)
}

// promote makes v a standby volume of a promotion at the given stage, and returns the id of the promotion.
func (m *machine) promote(v Volume, stage PromotionStage) ids.ID {
	m.changeVolume(v.ID, func(v *Volume) { v.makeStandby(m.at, PinnedBeforeFailback) })

	point := RecoveryPoint{ID: ids.New(),
		Volumes: []PointVolume{{Volume: v.ID, Name: v.Name, Snapshot: m.s.Snapshots[v.ID][0].ID}}}
	m.s.Pairing.Points = []RecoveryPoint{point}
	m.s.Pairing.Promotion = &Promotion{ID: ids.New(), Stage: stage, Point: point.ID}

	return m.s.Pairing.Promotion.ID
}

// stepBack takes a step of stepsBack, and returns the volume afterwards.
func (m *machine) stepBack(step string, id ids.Volume) Volume {
	m.t.Helper()

	if b := stepsBack[step](m, m.s.Volumes[id]); b != nil {
		m.do(b)
	}

	if _, isTrashed := m.s.Trash[id]; isTrashed {
		return m.s.Trash[id].Volume
	}

	return m.s.Volumes[id]
}

// usedVolume returns a volume with a snapshot. It had the targets "a" and "b", then was a LUN of h1, and is one of h2.
func usedVolume(t *testing.T, version int) (*machine, Volume) {
	m, volume := withHosts(t, version)
	m.do(PutHost{Host{Name: "stranger", IQNs: []string{"iqn.d"}}})

	v := volume("a")
	m.do(SetExport{1, Export{Volume: v.ID, LUN: 1}})
	m.do(RenameVolume{1, v.ID, "b"})
	m.do(RemoveExport{1, v.ID})

	m.gets(v, "h1", 1)
	m.do(UnmapLUN{1, v.ID, "h1"})
	m.gets(v, "h2", 1)
	m.do(m.cut("monday", v.ID))

	return m, v
}

func TestEachStepBackFencesAllHostsThatHadTheVolume(t *testing.T) {
	for step := range stepsBack {
		t.Run(step, func(t *testing.T) {
			m, v := usedVolume(t, HostFenceSince)

			want := []string{"iqn.a", "iqn.b", "iqn.c"}
			if got := m.stepBack(step, v.ID).HostFence; got.Index != m.s.Index || !slices.Equal(got.Initiators, want) {
				t.Errorf("expected a fence at %d for %v, got %+v", m.s.Index, want, got)
			}

			for _, name := range []string{"a", "b"} {
				if !m.s.TargetHistory.Names[name].Reused {
					t.Errorf("expected that hosts have to open the target %s again", name)
				}
			}

			m, share, _ := shareWithSnapshot(t, HostFenceSince)
			if isStale := m.stepBack(step, share.ID).HandleMask != 0; isStale != (step != "rollback") {
				t.Errorf("expected stale handles unless only files are restored, got stale handles: %v", isStale)
			}

			m, v = usedVolume(t, HostFenceSince-1)
			if got := m.stepBack(step, v.ID).HostFence; got.Index != 0 || m.s.TargetHistory.Names["a"].Reused {
				t.Errorf("expected no fence before the upgrade is finished, got %+v", got)
			}
		})
	}
}

// A command that vouches for a volume's content names the lineage that it means, so a new one may be a step back.
func TestEachCommandThatNamesALineageIsAStepBackOrIsExcused(t *testing.T) {
	known := []string{
		"MakeShare",                        // its volume is a new clone, or is still to be activated
		"RestoreProgress", "RestoreFailed", // they precede RestoreDone
	}

	for _, step := range stepsBack {
		m, v := usedVolume(t, HostFenceSince)
		known = append(known, reflect.TypeOf(step(m, m.s.Volumes[v.ID])).Name())
	}

	for _, commands := range commandTable {
		for _, c := range commands {
			b, _ := c.read([]byte("{}"))
			if b == nil || reflect.TypeOf(b).Kind() != reflect.Struct {
				continue
			}

			command := reflect.TypeOf(b)
			_, hasLineage := command.FieldByName("Lineage")

			if hasLineage && canNameVolume(command, 0) && !slices.Contains(known, command.Name()) {
				t.Errorf("expected %s in stepsBack, or a reason why it takes no content back", command.Name())
			}
		}
	}
}

func TestBarEndsOnlyForTheContentThatWasOpenedOrSeen(t *testing.T) {
	m, v := usedVolume(t, HostFenceSince)

	expect := func(want ...string) {
		t.Helper()

		if got := m.s.BarredHosts(m.s.Volumes[v.ID]); !slices.Equal(got, want) {
			t.Errorf("expected the barred hosts %v, got %v", want, got)
		}
	}

	first := m.stepBack("rollback", v.ID).HostFence.Index
	open := OpenTarget{Disk: ids.ID(v.ID), Opener: Opener{"iqn.c", "00023d000001"}, Fence: first}
	expect("h2")

	m.do(MapLUN{1, v.ID, Mapping{Host: "stranger", LUN: 1}})
	expect("h2")

	m.do(UnmapLUN{1, v.ID, "stranger"})
	m.do(open)
	m.stepBack("rollback", v.ID) // It only changes the goal of the first one.
	expect()

	m.do(FinishRollback{1, v.ID, m.s.Snapshots[v.ID][0].ID})
	second := m.stepBack("rollback", v.ID).HostFence.Index
	m.fails(ErrInUse, open)
	m.fails(ErrInUse, LiftBar{v.ID, first})
	expect("h2")

	m.do(LiftBar{v.ID, second})
	m.gets(v, "h1", 1)
	expect("h1")
}

func TestKernelThatHasOpenedALUNLeavesItsFenceWhenItIsUnmapped(t *testing.T) {
	for isid, staysFenced := range map[string]bool{"00023d000001": false, "": true} {
		m, v := usedVolume(t, HostFenceSince)
		fence := m.stepBack("rollback", v.ID).HostFence.Index
		m.do(FinishRollback{1, v.ID, m.s.Snapshots[v.ID][0].ID})

		m.do(OpenTarget{Disk: ids.ID(v.ID), Opener: Opener{"iqn.c", isid}, Fence: fence})
		m.do(UnmapLUN{1, v.ID, "h2"})

		if got := slices.Contains(m.s.Volumes[v.ID].HostFence.Initiators, "iqn.c"); got != staysFenced {
			t.Errorf("with the ISID %q the initiator is still in the fence: %v, want %v", isid, got, staysFenced)
		}
	}
}
