package catalog

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/internal/filetree"
)

// TestShareSnapshot: the snapshot of a share says where its file tree is. There can be none until the upgrade to
// version 7 is finished, and it cannot be used as a disk.
func TestShareSnapshot(t *testing.T) {
	m := newMachine(t)
	n, lun := m.three()
	v := m.share(n)
	m.do(FinishUpgrade{To: ShareSnapshotsSince - 1})
	m.do(RecordServed{1, []VolumeVersion{{Volume: v.ID, Version: 1}, {Volume: lun.ID, Version: 1}}})
	files := &TreeImageLocation{Size: 12288, Clock: 5, Parts: []filetree.Span{{File: 0, Vol: 8192, Len: 4096},
		{File: 4096, Vol: 65536, Len: 8192}}}
	both := m.cut("monday", lun.ID, v.ID)
	m.fails(ErrShareSnapshot, both)
	both.Points[1].Files = files
	m.fails(ErrUnfinished, both)
	m.do(FinishUpgrade{To: ShareSnapshotsSince})
	for what, change := range map[string]func(*TreeImageLocation){
		"no part":        func(a *TreeImageLocation) { a.Parts = nil },
		"a gap":          func(a *TreeImageLocation) { a.Parts[1].File = 8192 },
		"another size":   func(a *TreeImageLocation) { a.Size++ },
		"no time":        func(a *TreeImageLocation) { a.Clock = 0 },
		"behind the end": func(a *TreeImageLocation) { a.Parts[1].Vol = v.Size - 4096 },
		"a part block":   func(a *TreeImageLocation) { a.Parts[0].Vol = 512 },
		"many parts": func(a *TreeImageLocation) {
			a.Parts, a.Size = nil, (MaxImageParts+1)*4096
			for i := range int64(MaxImageParts + 1) {
				a.Parts = append(a.Parts, filetree.Span{File: i * 4096, Vol: i * 8192, Len: 4096})
			}
		},
	} {
		bad := *files
		bad.Parts = append([]filetree.Span(nil), files.Parts...)
		change(&bad)
		b := m.cut("bad", v.ID)
		b.Points[0].Files = &bad
		if _, err := m.try(Command{Body: b, Time: m.at}); !errors.Is(err, ErrInvalid) {
			t.Errorf("%s: %v", what, err)
		}
	}
	disk := m.cut("disk", lun.ID)
	disk.Points[0].Files = files
	m.fails(ErrInvalid, disk)
	m.do(both)

	b, err := Encode(Command{Body: both, Time: m.at})
	if form := `"Files":{"Parts":[{"File":0,"Vol":8192,"Len":4096},{"File":4096,"Vol":65536,"Len":8192}],"Size":12288,` +
		`"Clock":5}`; err != nil || SealedVersion(b) != ShareSnapshotsSince || !strings.Contains(string(b), form) {
		t.Errorf("%s: %v", b, err)
	}
	back, err := DecodeSnapshot(snapshot(t, m.s))
	if err != nil || cmp.Diff(back.Snapshots[v.ID][0].Files, files) != "" || back.Snapshots[lun.ID][0].Files != nil {
		t.Fatal(err, back.Snapshots)
	}

	x := m.s.Snapshots[v.ID][0]
	m.fails(ErrOnlyFiles, CreateVolume{Epoch: 1, Volume: cloneOf(v, x, "clone")})
	m.fails(ErrOnlyFiles, BeginRollback{Epoch: 1, Volume: v.ID, Rollback: Rollback{To: x.ID, Before: x.ID}})
	m.do(PutHost{Host{Name: "h", IQNs: []string{"iqn.2000-01.x:h"}}})
	m.fails(ErrOnlyFiles, ExportSnapshot{Epoch: 1, Volume: v.ID, Snapshot: x.ID,
		Export: SnapshotExport{Target: "iqn.x:s:monday", Host: "h"}})
	m.do(DropSnapshot{Epoch: 1, Volume: v.ID, Snapshot: x.ID})
}
