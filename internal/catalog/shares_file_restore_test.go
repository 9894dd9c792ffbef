package catalog

import (
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestFileRestoreEndsOnceAndNeverOutlastsItsFiles(t *testing.T) {
	for failure, end := range map[string]func(*machine, Volume) *FileRestore{
		"it is full": func(m *machine, v Volume) *FileRestore {
			m.do(EndFileRestore{Volume: v.ID, Request: "first", Failure: "it is full"})
			m.do(EndFileRestore{Volume: v.ID, Request: "first"})

			return m.s.Volumes[v.ID].FileRestore
		},
		"the share was deleted": func(m *machine, v Volume) *FileRestore {
			m.do(DeleteVolume{Epoch: m.s.Epoch, Volume: v.ID, Version: m.s.Volumes[v.ID].Version, Keep: 60})

			return m.s.Trash[v.ID].Volume.FileRestore
		},
		"the catalog was restored": func(m *machine, v Volume) *FileRestore {
			return RestoredState(m.s, ids.Lineage{9}, m.s.Admin, m.at).Volumes[v.ID].FileRestore
		},
	} {
		m, v, _ := shareWithSnapshot(t, FileRestoresSince)
		m.do(BeginFileRestore{v.ID, FileRestore{Request: "first", Path: "salaries"}})
		m.fails(ErrInUse, BeginFileRestore{v.ID, FileRestore{Request: "second"}})
		m.do(EndFileRestore{Volume: v.ID, Request: "second"})
		running := m.s.Volumes[v.ID].FileRestore

		want := FileRestore{Request: "first", Ended: true, Failure: failure}
		if got := end(m, v); *got != want || !running.IsRunning() {
			t.Errorf("expected %+v, and the former state unchanged; got %+v and %+v", want, got, running)
		}
	}
}
