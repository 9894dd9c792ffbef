package warning

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// TestMerge: more than three warnings that differ only in their volume become one. The texts do not matter.
func TestMerge(t *testing.T) {
	all := []Warning{NodeOffline.About(Node("n2"), Absence{})}
	for i := range 40 {
		name := fmt.Sprint("vm", i)
		all = append(all, ReplicaMissing.About(Volume(name),
			Copies{Cause: CopyMissing, InSync: 1, Of: 2, SpaceOn: "n3"}))
		if i < 6 {
			all = append(all, VolumeWaits.About(Volume(name), Wait{Cause: NotServed, Reason: fmt.Sprint(i % 2)}))
			all = append(all, LeftoverReplica.About(Replica(name, fmt.Sprint("n", i/4)), Leftover{}))
		}
	}
	for i := range all {
		all[i].Text = "the same"
	}
	var got []string
	for _, w := range Merge(all) {
		got = append(got, fmt.Sprint(w.Kind, " ", w.Subject.Name, " ", len(w.Likewise)))
		if w.Likewise != nil && (w.Remedy != nil || !strings.Contains(w.Text, "vm1, vm2, vm3")) {
			t.Errorf("%+v", w)
		}
	}
	want := []string{"node-away n2 0", "replica-missing vm0 39", "volume-waits vm0 0", "leftover-replica vm0 3",
		"volume-waits vm1 0", "volume-waits vm2 0", "volume-waits vm3 0", "volume-waits vm4 0",
		"leftover-replica vm4 0", "volume-waits vm5 0", "leftover-replica vm5 0"}
	if !slices.Equal(got, want) {
		t.Errorf("%q", got)
	}
}

// TestIn: the subject and the arguments come back from an alert.
func TestIn(t *testing.T) {
	fault := AddressFault{Cause: AddressRefused, Address: "192.0.2.9:3260", Error: "another host has it"}
	a := VirtualAddress.About(Node("n1"), fault).Alert()
	if s, got, ok := Decode(VirtualAddress, a); !ok || s != Node("n1") || got.Cause != fault.Cause {
		t.Errorf("%+v, %+v", s, got)
	}
	if _, _, ok := Decode(PoolFull, a); ok {
		t.Error("the alert is taken for one of another kind")
	}
}

// FuzzAlarm: each subject comes back from its alarm, and the catalog takes the alarm however long the subject is.
func FuzzAlarm(f *testing.F) {
	f.Add(`/mnt/"disk" 1`, "n1")
	f.Add("/\xff\n", "")
	f.Add(strings.Repeat("\x01", 4000), "n1")
	f.Fuzz(func(t *testing.T, path, node string) {
		id := PoolFull.About(Pool(path, node), FreeSpace{}).ID
		a := id.alarm()
		if back := OfAlarm(a); len(a.Subject) > catalog.MaxSubject || len(path+node) < 400 && back.ID != id {
			t.Errorf("%+v is stored as %q, and read as %+v", id, a.Subject, back.ID)
		}
	})
}
