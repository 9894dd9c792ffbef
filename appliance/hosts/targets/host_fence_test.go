package targets

import (
	"io"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/target"
)

// fencedMap is a node whose host has two mapped LUNs. The content of LUN 1 can go back.
type fencedMap struct {
	t         *testing.T
	r         *Registry
	units     [2]Unit
	isCurrent bool
}

func newFencedMap(t *testing.T) *fencedMap {
	x := &fencedMap{t: t, isCurrent: true}
	for i := range x.units {
		x.units[i] = Unit{Volume: ids.NewVolume(), Geometry: geometry, Access: 3, Index: 1}
	}

	x.restart()

	return x
}

// restart replaces the node by one that knows only the catalog.
func (x *fencedMap) restart() {
	x.r = newRegistry(new(true))
	x.r.cfg.Current = currentIf(func() bool { return x.isCurrent })
	x.r.cfg.Stale = func(target.Login, error) {}
	x.r.cfg.Record = func(_ ids.Volume, _ uint64, o Opener, done func(error)) {
		x.units[0].Fence.Openers = append(x.units[0].Fence.Openers, o)
		x.apply()
		done(nil)
	}

	x.apply()
}

func (x *fencedMap) apply() {
	host := Host{Name: "h", IQNs: []string{"iqn.h"},
		LUNs: []HostLUN{{Volume: x.units[0].Volume, LUN: 1}, {Volume: x.units[1].Volume, LUN: 2}}}
	if err := x.r.Apply(nil, []Host{host}, x.units[:]); err != nil {
		x.t.Fatal(err)
	}

	for _, u := range x.units {
		x.r.Serve(u.Volume, disk{}, nil)
	}
}

func (x *fencedMap) rollBack(initiators ...string) {
	u := &x.units[0]
	u.Index++
	u.Fence = Fence{Index: u.Index, Initiators: initiators}
	x.apply()
}

type fencedSession struct {
	target.Nexus
	t       *testing.T
	dropped error
}

func (x *fencedMap) login(isid iscsi.ISID, expStatSN uint32) *fencedSession {
	x.t.Helper()

	s := &fencedSession{t: x.t}
	l := login("", "iqn.h", "", &s.dropped)
	l.Target, l.ISID, l.ExpStatSN = CommonName(x.r.cfg.Cluster), isid, expStatSN

	o, err := x.r.Open(l)
	if err != nil {
		x.t.Fatalf("expected a login, for the sake of the other LUN, got %v", err)
	}

	s.Nexus = o.Nexus

	return s
}

// send returns the status of a command. The function between, unless nil, runs after the command is accepted.
func (s *fencedSession) send(lun uint16, cdb []byte, between func()) byte {
	done := make(chan struct{})
	t := &target.Task{LUN: target.FlatLUN(lun), CDB: append(cdb, make([]byte, 16-len(cdb))...), Read: true, ExpIn: 512,
		Done: func(*target.Task) { close(done) }}

	s.Accept(t)
	if between != nil {
		between()
	}

	s.Execute(t)
	<-done

	return t.Status
}

// expect checks whether the session can read LUN 1, and that it keeps LUN 2.
func (s *fencedSession) expect(canRead bool, when string) {
	s.t.Helper()

	for i, want := range []bool{canRead, true} {
		lun := uint16(i + 1)
		s.send(lun, readBlock(), nil) // It may get a unit attention.

		if got := s.send(lun, readBlock(), nil) == 0; got != want || s.dropped != nil {
			s.t.Errorf("%s: expected LUN %d to be readable: %v, got %v and the end %v", when, lun, want, got, s.dropped)
		}
	}
}

func TestOnlyANewSessionOpensAMappedLUNAfterARollback(t *testing.T) {
	for name, c := range map[string]struct {
		isid      iscsi.ISID
		expStatSN uint32
		first     []byte
		want      bool
	}{
		"Linux logs in":                   {linuxPort(1), 0, standardInquiry(), true},
		"Linux recovers, and udev asks":   {linuxPort(1), 90, standardInquiry(), false},
		"Linux begins with I/O":           {linuxPort(1), 0, readBlock(), false},
		"Windows logs in, or recovers":    {iscsi.ISID{0x40, 0, 1, 0x37}, 0, standardInquiry(), false},
		"libiscsi logs in":                {portName(1), 1, unitReady(), true},
		"libiscsi recovers, and reads on": {portName(1), 1, readBlock(), false},
	} {
		t.Run(name, func(t *testing.T) {
			x := newFencedMap(t)
			x.rollBack("iqn.h")

			s := x.login(c.isid, c.expStatSN)
			s.send(1, c.first, nil)
			s.expect(c.want, "in its first session")
			s.End(io.EOF)

			x.login(c.isid, 100).expect(c.want, "after a lost connection")
			x.restart()
			s = x.login(c.isid, 100)
			s.expect(c.want, "after a failover")

			x.units[0].Fence.Initiators = nil
			x.apply()
			s.expect(true, "after an admin has lifted the bar")
		})
	}
}

func TestOpenSessionIsBarredAtEachStepBack(t *testing.T) {
	for _, isid := range []iscsi.ISID{linuxPort(1), portName(1)} {
		x := newFencedMap(t)

		for range 2 {
			s := x.login(isid, 0)
			s.send(1, standardInquiry(), nil)
			s.expect(true, "before the step")

			if s.send(1, readBlock(), func() { x.rollBack("iqn.h") }) == 0 {
				t.Error("expected a command that has arrived before the step to fail")
			}

			s.send(1, standardInquiry(), nil)
			s.expect(false, "after the step and a rescan")
			s.End(target.ErrLogout)
		}
	}
}

func TestHostThatNeverHadTheVolumeIsNotBarred(t *testing.T) {
	x := newFencedMap(t)
	s := x.login(linuxPort(1), 90)

	x.rollBack("iqn.other")
	s.expect(true, "after the step")
}

func TestNodeThatMayLagNeitherBarsForGoodNorEndsTheSession(t *testing.T) {
	x := newFencedMap(t)
	x.rollBack("iqn.h")
	x.isCurrent = false

	s := x.login(linuxPort(1), 90)
	if got := s.send(1, readBlock(), nil); got != statusBusy {
		t.Errorf("expected the status BUSY, got %d", got)
	}

	x.units[0].Fence.Openers = []Opener{openerOf(target.Login{Initiator: "iqn.h", ISID: linuxPort(1)})}
	x.apply()
	s.expect(true, "once the node knows that the port has opened the LUN elsewhere")
}

func TestCopyCannotReachABarredLUNThroughAnother(t *testing.T) {
	x := newFencedMap(t)
	s := x.login(linuxPort(1), 0)
	s.expect(true, "before the rollback")

	if status := s.send(2, []byte{extendedCopy}, nil); status != 0 {
		t.Fatalf("expected an empty copy to succeed before the rollback, got the status %d", status)
	}

	x.rollBack("iqn.h")
	if s.send(2, []byte{extendedCopy}, nil) == 0 {
		t.Error("expected the copy to be refused while another LUN is barred")
	}
}
