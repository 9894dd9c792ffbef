package targets

import (
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/target"
)

// TestSnapshotTarget: an exported snapshot has a target whose name says which snapshot it is, and does not change. Its
// LUN is write protected.
func TestSnapshotTarget(t *testing.T) {
	none := func(string) bool { return false }
	id := ids.ID{0xab, 0xcd, 0xef, 1}
	name := SnapshotTarget("vm1", "Before_upgrade", id, none)
	if want := "iqn.2026-11.app.pmsapp:vm1:snapshot:before-upgrade"; name != want {
		t.Fatal(name)
	}
	two := SnapshotTarget("vm1", "before-upgrade", id, func(s string) bool { return s == name })
	if two != name+":abcdef01" {
		t.Fatal(two)
	}
	certain := true
	h := newRegistry(&certain)
	v := ids.NewVolume()
	all := []Export{{Volume: v, Name: "vm1", Geometry: geometry, LUN: 1},
		{Volume: ids.Volume(id), Name: "vm1@x", Target: name, Geometry: geometry, LUN: 1, ReadOnly: true,
			Initiators: []string{"iqn.a"}}}
	if have, without := SplitByTargetOwner(all); len(have) != 2 || len(without) != 0 {
		t.Fatal(have, without)
	}
	if err := h.Apply(all, nil, nil); err != nil {
		t.Fatal(err)
	}
	h.Serve(v, disk{}, nil)
	h.Serve(ids.Volume(id), disk{}, nil)
	var cause error
	l := login("", "iqn.b", "", &cause)
	l.Target = name
	if _, err := h.Open(l); err == nil {
		t.Error("another host was let in")
	}
	l.Initiator = "iqn.a"
	o, err := h.Open(l)
	if err != nil {
		t.Fatal(err)
	}
	do := func(write int, cdb ...byte) *target.Task {
		task := &target.Task{LUN: target.FlatLUN(1), CDB: append(cdb, make([]byte, 16-len(cdb))...), Read: write == 0,
			ExpIn: 512, Write: write > 0, ExpOut: int64(write), DataOut: make([]byte, write),
			Done: func(*target.Task) {}}
		o.Nexus.Accept(task)
		o.Nexus.Execute(task)
		return task
	}
	for do(0, 0).Status != 0 { // until all unit attentions were delivered
	}
	if sense := do(0, 0x1a, 8, 0x3f, 0, 0xff); sense.Status != 0 || sense.DataIn[2]&0x80 == 0 {
		t.Errorf("MODE SENSE: status %x, %x", sense.Status, sense.DataIn)
	}
	if w := do(geometry.Logical, 0x2a, 0, 0, 0, 0, 0, 0, 0, 1); w.Status != 2 || w.Sense[2]&0xf != 7 ||
		w.Sense[12] != 0x27 || w.Sense[13] != 0 {
		t.Errorf("WRITE: status %x, sense %x", w.Status, w.Sense)
	}
}
