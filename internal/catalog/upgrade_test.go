package catalog

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestUnfinishedIsOld: until the upgrade is finished, everything is as the previous release reads it: its commands, and
// its snapshots.
func TestUnfinishedIsOld(t *testing.T) {
	m := newMachine(t)
	n, _ := m.three()
	v := m.share(n)
	for kind, k := range commandTypes() {
		if err := m.s.MayWrite(k.since); (err == nil) != (k.since <= 3) ||
			err != nil && !errors.Is(err, ErrUnfinished) {
			t.Errorf("%s, of version %d: %v", kind, k.since, err)
		}
	}
	b := snapshot(t, m.s)
	if string(b[:8]) != "PMSCAT\x00\x02" || bytes.Contains(b, []byte("Upgraded")) {
		t.Fatalf("a snapshot begins with %q", b[:8])
	}
	m.fails(ErrUnfinished, RenameVolume{Epoch: 1, Volume: v.ID, Name: "other"})
	clone := cloneOf(v, Snapshot{ID: ids.New(), Volume: v.ID, Size: v.Size}, "clone")
	m.fails(ErrUnfinished, CreateVolume{Epoch: 1, Volume: clone})
	m.fails(ErrUnfinished, PurgeVolume{Volume: v.ID, Flatten: true})

	// The release before refuses a backup if one of its nodes knew more than it does.
	var backup bytes.Buffer
	if err := WriteBackup(&backup, m.s); err != nil {
		t.Fatal(err)
	}
	if old, err := DecodeSnapshot(backup.Bytes()); err != nil || old.Nodes[n[0].ID].Version != 3 ||
		m.s.Nodes[n[0].ID].Version != Version {
		t.Fatal(old, err)
	}

	m.do(FinishUpgrade{To: 4})
	if b = snapshot(t, m.s); string(b[:8]) != "PMSCAT\x00\x04" {
		t.Fatalf("a snapshot begins with %q: the release before would read it", b[:8])
	}
	if back, err := DecodeSnapshot(b); err != nil || back.Upgraded != 4 {
		t.Fatal(back, err)
	}
	m.do(RenameVolume{Epoch: 1, Volume: v.ID, Name: "other"})
}

// TestFinishUpgrade: an upgrade cannot be finished while a node's program is too old, and the error names this node.
// When the upgrade was finished, such nodes cannot join any more.
func TestFinishUpgrade(t *testing.T) {
	m := newMachine(t)
	n, _ := m.three()
	old := n[2]
	old.Version = 3
	m.do(PutNode{Node: old})
	if _, err := m.try(Command{Body: FinishUpgrade{To: 4}}); !errors.Is(err, ErrOldNode) ||
		!strings.Contains(err.Error(), old.Name) {
		t.Fatal(err)
	}
	m.do(PutNode{Node: n[2]})
	m.fails(ErrInvalid, FinishUpgrade{To: 3})
	m.fails(ErrInvalid, FinishUpgrade{To: Version + 1})
	m.do(FinishUpgrade{To: 4})
	m.do(FinishUpgrade{To: 4})
	m.fails(ErrOldNode, PutNode{Node: old})

	newer := m.s.clone()
	newer.Upgraded = Version + 1
	if _, err := DecodeSnapshot(snapshot(t, newer)); !errors.Is(err, ErrNewer) {
		t.Fatal(err)
	}
}

// TestSealed compares the form of newer commands with its description in FORMATS.md. Bytes of one version never pass
// for another's.
func TestSealed(t *testing.T) {
	b, err := Encode(Command{Time: time.Unix(1, 0).UTC(), Body: FinishUpgrade{To: 4}})
	const drawn = "\x02\x04" + `{"kind":"finish-upgrade","time":"1970-01-01T00:00:01Z","body":{"To":4}}`
	if err != nil || string(b) != drawn || SealedVersion(b) != 4 {
		t.Fatalf("%q, %v", b, err)
	}
	if c, since, err := decode(b); err != nil || since != 4 || c.Body != (FinishUpgrade{To: 4}) {
		t.Fatal(c, since, err)
	}
	old, err := Encode(Command{Body: RemoveNode{}})
	if err != nil || SealedVersion(old) != 0 {
		t.Fatal(SealedVersion(old), err)
	}
	for _, bad := range []string{drawn[2:], "\x02", "\x02\x04", "\x02\x05" + drawn[2:], "\x02\x00" + string(old),
		"\x02\x04" + string(old)} {
		if _, _, err := decode([]byte(bad)); !errors.Is(err, ErrUnreadable) {
			t.Errorf("%q: %v", bad, err)
		}
	}
}
