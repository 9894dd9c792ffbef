package targets

import (
	"io"
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/target"
)

func expectBarred(t *testing.T, r *Registry, disk ids.Volume, when string, want ...string) {
	t.Helper()

	if all := r.BarredInitiators(); !slices.Equal(all[disk], want) || len(all) != min(1, len(want)) {
		t.Errorf("%s: expected the barred initiators %v, got %v", when, want, all)
	}
}

func TestBarredPathIsReportedAlthoughAnotherHasOpenedTheLUN(t *testing.T) {
	x := newFencedMap(t)
	disk := x.units[0].Volume

	old := x.login(linuxPort(1), 0)
	expectBarred(t, x.r, disk, "before the rollback")

	x.rollBack("iqn.h")
	x.login(linuxPort(2), 0).send(1, standardInquiry(), nil)
	expectBarred(t, x.r, disk, "after the rollback", "iqn.h")

	old.End(target.ErrLogout)
	expectBarred(t, x.r, disk, "after the old path's logout")
}

func TestGuestWithAFormerDiskIsReportedUntilItStops(t *testing.T) {
	x := newReusedTarget(t, true)

	s, err := x.login(portName(1), 1)
	if err != nil {
		t.Fatal(err)
	}

	expectBarred(t, x.r, x.export.Volume, "before the first command")

	s.send(readBlock())
	<-s.answers
	expectBarred(t, x.r, x.export.Volume, "after a read", "iqn.h")

	s.End(io.EOF)
	expectBarred(t, x.r, x.export.Volume, "after the session")
}

func TestRefusedRecoveryIsReportedUntilItsCauseEnds(t *testing.T) {
	for name, end := range map[string]func(*reusedTarget){
		"the host opens the disk": func(x *reusedTarget) { x.gets(linuxPort(2), 0, io.EOF, standardInquiry()) },
		"the volume is replaced":  func(x *reusedTarget) { x.apply(x.next(true)) },
		"the host has given up": func(x *reusedTarget) {
			x.r.cfg.Now = func() time.Time { return time.Now().Add(barredLoginAge) }
		},
	} {
		x := newReusedTarget(t, true)
		disk := x.export.Volume

		x.gets(linuxPort(1), 90, io.EOF)
		expectBarred(t, x.r, disk, "after the refusal", "iqn.h")

		end(x)
		expectBarred(t, x.r, disk, name)
	}
}
