package catalog

import (
	"fmt"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestReplicaChanges: states and views name the volume of a command about replicas, and admit all other changes.
func TestReplicaChanges(t *testing.T) {
	m := newMachine(t)
	n, v := m.three()
	other := v
	other.ID, other.Name = ids.NewVolume(), "other"
	one := []ids.Volume{v.ID}
	for _, x := range []struct {
		b          Body
		volumes    []ids.Volume
		isComplete bool
	}{
		{CreateVolume{Epoch: 1, Volume: other}, nil, false},
		{RecordServed{1, []VolumeVersion{{Volume: v.ID, Version: 1}}}, nil, false},
		{RemoveMember{1, v.ID, 1, n[1].ID, ""}, one, true},
		{BeginCopy{Epoch: 1, Volume: v.ID, Pool: n[1].Pools[0].ID}, one, true},
		{AddMember{1, v.ID, 2, n[1].ID}, one, true},
		{AddEvents{[]Event{{Kind: "took-over"}}}, nil, true},
		{TakeOver{n[1].ID, 2}, nil, false},
	} {
		was := m.s
		m.do(x.b)
		if got, is := m.s.ReplicaChanges(was); is != x.isComplete || !slices.Equal(got, x.volumes) {
			t.Errorf("%T: the state says %v, %v", x.b, got, is)
		}
		if got, is := m.s.View().ReplicaChanges(was.View()); is != x.isComplete || !slices.Equal(got, x.volumes) {
			t.Errorf("%T: the view says %v, %v", x.b, got, is)
		}
	}
	now := m.s.clone()
	now.setSnapshots(v.ID, []Snapshot{{ID: ids.New()}})
	if got, is := now.ReplicaChanges(m.s); !is || !slices.Equal(got, one) {
		t.Errorf("a snapshot: %v, %v", got, is)
	}
}

// TestReplicaChangesMissNoField: a change of any field of a volume is noticed.
func TestReplicaChangesMissNoField(t *testing.T) {
	m := newMachine(t)
	_, v := m.three()
	const listed = " Version Replicas InSync Volatile Leaving Retired StaleReplicas Scrub Note Labels " +
		"ScrubDeadline Cursors Corruption ProgressMark "
	for _, field := range reflect.VisibleFields(reflect.TypeFor[Volume]()) {
		changed := m.s.Volumes[v.ID]
		changeValue(reflect.ValueOf(&changed).Elem().FieldByIndex(field.Index))
		now := m.s.clone()
		now.Volumes = map[ids.Volume]Volume{v.ID: changed}
		got, is := now.ReplicaChanges(m.s)
		if is != strings.Contains(listed, " "+field.Name+" ") || is && len(got) != 1 {
			t.Errorf("%s: %v, %v", field.Name, got, is)
		}
	}
}

// changeValue gives x another value.
func changeValue(x reflect.Value) {
	switch k := x.Kind(); {
	case x.Type() == reflect.TypeFor[time.Time]():
		x.Set(reflect.ValueOf(time.Unix(1, 0)))
	case x.CanInt():
		x.SetInt(x.Int() + 1)
	case x.CanUint():
		x.SetUint(x.Uint() + 1)
	case k == reflect.Bool:
		x.SetBool(!x.Bool())
	case k == reflect.String:
		x.SetString(x.String() + "x")
	case k == reflect.Slice:
		x.Set(reflect.MakeSlice(x.Type(), x.Len()+1, x.Len()+1))
	case k == reflect.Map:
		x.Set(reflect.MakeMap(x.Type()))
	case k == reflect.Pointer:
		x.Set(reflect.New(x.Type().Elem()))
	case k == reflect.Array:
		changeValue(x.Index(0))
	default:
		changeValue(x.Field(0))
	}
}

// TestCommandsAboutAllVolumesAreLinear: a command that changes all volumes copies the state's maps only once.
func TestCommandsAboutAllVolumesAreLinear(t *testing.T) {
	allocated := func(volumes int) map[Kind]uint64 {
		m := newMachine(t)
		n, v := m.three()
		s, schedule := m.s.clone(), ids.New()
		v, s.Volumes, s.Snapshots = s.Volumes[v.ID], map[ids.Volume]Volume{}, map[ids.Volume][]Snapshot{}
		take := TakeSnapshot{Epoch: 1, Group: ids.New(), Name: "new", Time: m.at, By: ByPerson}
		prune := PruneSnapshots{Epoch: 1, Schedule: schedule, Snapshots: map[ids.Volume][]ids.ID{}}
		spare := Place{n[2].ID, n[2].Pools[0].ID}
		pools := []ids.Pool{v.InSync[0].Pool, v.InSync[1].Pool}
		for i := range volumes {
			v.ID, v.Name, v.LastServed, v.Retired = ids.NewVolume(), fmt.Sprint("v", i), 1, []Place{spare}
			old := Snapshot{ID: ids.New(), Volume: v.ID, Name: "old", Due: &ScheduleSlot{Schedule: schedule},
				CompleteIn: []ids.Pool{spare.Pool}}
			s.Volumes[v.ID], s.Snapshots[v.ID], prune.Snapshots[v.ID] = v, []Snapshot{old}, []ids.ID{old.ID}
			take.Points = append(take.Points, SettledPoint{ID: ids.New(), Volume: v.ID, Version: v.Version,
				Settled: pools})
		}
		reborn := n[1]
		reborn.ID, reborn.Name = ids.NewNode(), "reborn"
		bytes := map[Kind]uint64{}
		for _, b := range []Body{take, prune, ForgetPool{Pool: spare.Pool}, RemoveNode{Node: spare.Node},
			PutNode{Node: reborn}} {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			if _, err := b.apply(s.clone(), Command{Body: b, Time: m.at}); err != nil {
				t.Fatalf("%s: %v", kindOf(b), err)
			}
			runtime.ReadMemStats(&after)
			bytes[kindOf(b)] = after.TotalAlloc - before.TotalAlloc
		}
		return bytes
	}
	few := allocated(60)
	for kind, many := range allocated(600) {
		if many > 25*few[kind] { // maps and slices grow in steps
			t.Errorf("%s allocates %d bytes for 60 volumes, and %d for 600", kind, few[kind], many)
		}
	}
}
