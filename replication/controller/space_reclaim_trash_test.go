package controller

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestTrashFirst: the trash is asked only if an admin has allowed that. Then no snapshot is looked at while the trash
// frees space, and the writes wait for its answer.
func TestTrashFirst(t *testing.T) {
	s := &script{t: t, w: newWorld(), live: make(map[ids.Node]uint64)}
	run := func(lines ...string) string {
		s.out.Reset()
		for _, l := range lines {
			f := strings.Fields(l)
			s.do(f[0], f[1:])
		}
		return s.out.String()
	}
	answer := func(later uint64, freeing bool) string {
		s.out.Reset()
		ask := ReclaimTrash{Epoch: s.w.view.Epoch + later, Place: place("a.1")}
		s.step(TrashReclaimed{ask, freeing})
		return s.out.String()
	}
	const asked = "controller.ReclaimTrash"
	run("node a a.1", "volume v a.1", "points", "has monday v schedule", "core a", "lead", "commit", "open a",
		"commit", "opened v", "cuts monday@")
	if logged := run("full v a", "frees 0", "frees 0"); strings.Contains(logged, asked) || len(s.cmds) > 0 {
		t.Fatal("by default:\n", logged)
	}
	v := s.w.change()
	v.ReclaimTrash = true
	s.w.view = v
	if logged := run("view", "full v a"); !strings.Contains(logged, asked) || len(s.cmds) > 0 {
		t.Fatal("the trash is not asked first:\n", logged)
	}
	if logged := answer(1, true); logged != "" {
		t.Fatal("the answer for another reign:\n", logged)
	}
	if logged := answer(0, true); !strings.Contains(logged, "room for v on a: true") || len(s.cmds) > 0 {
		t.Fatal("the trash frees space:\n", logged)
	}
	run("full v a")
	if logged := answer(0, false) + run("frees 1000", "spaced 0"); !strings.Contains(logged, "DropSnapshot") {
		t.Fatal("the trash has nothing:\n", logged)
	}
}
