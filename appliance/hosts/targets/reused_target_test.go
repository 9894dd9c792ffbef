package targets

import (
	"errors"
	"io"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/target"
)

// reusedTarget is a node with one target, and the catalog's record of it.
type reusedTarget struct {
	t         *testing.T
	r         *Registry
	export    Export
	isCurrent bool
	pending   []func(error) // each commits an opener, or fails
}

// newReusedTarget returns a node that has just exported a volume.
func newReusedTarget(t *testing.T, isReused bool) *reusedTarget {
	x := &reusedTarget{t: t, isCurrent: true}
	x.restart(x.next(isReused))
	return x
}

func (x *reusedTarget) next(isReused bool) Export {
	e := exportOf(ids.NewVolume())
	e.Access, e.Reused = 3, isReused
	return e
}

// restart replaces the node by one that knows only the catalog.
func (x *reusedTarget) restart(e Export) {
	x.r = newRegistry(new(true))
	x.r.cfg.Current = currentIf(func() bool { return x.isCurrent })
	x.r.cfg.Stale = func(target.Login, error) {}
	x.r.cfg.Record = func(_ ids.Volume, _ uint64, o Opener, done func(error)) {
		x.pending = append(x.pending, func(err error) {
			if err == nil {
				x.export.Openers = append(x.export.Openers, o)
				x.apply(x.export)
			}
			done(err)
		})
	}
	x.apply(e)
}

func (x *reusedTarget) apply(e Export) {
	x.export = e
	if err := x.r.Apply([]Export{e}, nil, nil); err != nil {
		x.t.Fatal(err)
	}
	x.r.Serve(e.Volume, disk{}, nil)
}

func (x *reusedTarget) commit(err error) {
	for _, f := range x.pending {
		f(err)
	}
	x.pending = nil
}

// reusedSession is a session at a reusedTarget.
type reusedSession struct {
	target.Nexus
	x       *reusedTarget
	dropped error
	answers chan struct{} // has an item for each answered command
}

func (x *reusedTarget) login(isid iscsi.ISID, expStatSN uint32) (*reusedSession, error) {
	s := &reusedSession{x: x, answers: make(chan struct{}, 16)}
	l := login("vol", "iqn.h", "", &s.dropped)
	l.ISID, l.ExpStatSN = isid, expStatSN
	o, err := x.r.Open(l)
	s.Nexus = o.Nexus
	return s, err
}

func (s *reusedSession) send(cdb []byte) *target.Task {
	t := &target.Task{LUN: target.FlatLUN(1), CDB: append(cdb, make([]byte, 16-len(cdb))...), Read: true, ExpIn: 512,
		Done: func(*target.Task) { s.answers <- struct{}{} }}
	s.Accept(t)
	s.Execute(t)
	return t
}

// gets logs in, sends some commands, and reports whether the host can read then.
func (x *reusedTarget) gets(isid iscsi.ISID, expStatSN uint32, end error, first ...[]byte) bool {
	s, err := x.login(isid, expStatSN)
	if err != nil {
		return false
	}
	defer s.End(end)
	for _, cdb := range first {
		s.send(cdb)
		x.commit(nil)
		<-s.answers
	}
	s.send(readBlock()) // It may get a unit attention.
	<-s.answers

	read := s.send(readBlock())
	<-s.answers

	return read.Status == 0 && s.dropped == nil
}

func readBlock() []byte       { return []byte{0x28, 0, 0, 0, 0, 0, 0, 0, 1} }
func standardInquiry() []byte { return []byte{0x12, 0, 0, 0, 36} }
func unitReady() []byte       { return []byte{0x00} }

func linuxPort(n byte) iscsi.ISID { return iscsi.ISID{0x00, 0x02, 0x3d, 0, 0, n} }

// TestReusedTarget: which beginnings of a session lead to the disk behind a reused target. A host that has opened it
// gets it at each node, and a host that has not gets it at none.
func TestReusedTarget(t *testing.T) {
	windows, serial := iscsi.ISID{0x40, 0, 1, 0x37}, []byte{0x12, 1, 0x80, 0, 64}
	for _, c := range []struct {
		name        string
		isid, again iscsi.ISID
		expStatSN   uint32
		first       [][]byte
		want        bool
	}{
		{"Linux logs in", linuxPort(1), linuxPort(1), 0, [][]byte{standardInquiry()}, true},
		{"Linux is redirected first", linuxPort(1), linuxPort(1), 3, [][]byte{standardInquiry()}, true},
		{"Linux goes on", linuxPort(1), linuxPort(1), 90, nil, false},
		{"Linux goes on, and udev asks", linuxPort(1), linuxPort(1), 90, [][]byte{standardInquiry()}, false},
		{"Windows logs in", windows, windows, 0, [][]byte{unitReady(), standardInquiry()}, true},
		{"Windows goes on", windows, windows, 0, [][]byte{unitReady(), serial}, false},
		{"Windows asks after an error", windows, windows, 0, [][]byte{readBlock(), standardInquiry()}, false},
		{"libiscsi logs in", portName(1), portName(2), 1, [][]byte{unitReady()}, true},
		{"libiscsi goes on", portName(1), portName(2), 1, nil, false},
	} {
		x := newReusedTarget(t, true)
		if got := x.gets(c.isid, c.expStatSN, io.EOF, c.first...); got != c.want {
			t.Errorf("%s: it gets the disk: %v", c.name, got)
		}
		for _, where := range []string{"the same node", "another node"} {
			if got := x.gets(c.again, 100, io.EOF); got != c.want {
				t.Errorf("%s: it gets the disk again at %s: %v", c.name, where, got)
			}
			x.restart(x.export)
		}
		if x.gets(linuxPort(7), 100, io.EOF) {
			t.Errorf("%s: an older session of the same host gets the disk", c.name)
		}
	}
}

// TestOpenerIsRecordedFirst: a host finds the disk only when each node can know that it has. A node that may lack a
// part of the catalog refuses nobody for good.
func TestOpenerIsRecordedFirst(t *testing.T) {
	x := newReusedTarget(t, true)
	for _, failure := range []error{errors.New("no node leads"), nil} {
		s, err := x.login(linuxPort(1), 0)
		if err != nil {
			t.Fatal(err)
		}
		s.send(standardInquiry())
		if len(s.answers) != 0 {
			t.Error("the answer has not waited")
		}
		x.commit(failure)
		if len(s.answers) != 1 || !errors.Is(s.dropped, failure) {
			t.Errorf("expected one answer and the end %v, but got %d and %v", failure, len(s.answers), s.dropped)
		}
		s.End(io.EOF)
	}
	x.isCurrent = false
	if _, err := x.login(linuxPort(2), 100); err != target.ErrUnavailable {
		t.Error(err)
	}
	if !x.gets(linuxPort(1), 100, io.EOF) {
		t.Error("a known host is refused")
	}
}

// TestTwoProgramsWithOneName: a QEMU that has the former disk does not get the new one because qemu-img has opened it.
func TestTwoProgramsWithOneName(t *testing.T) {
	x := newReusedTarget(t, true)
	if !x.gets(portName(1), 1, target.ErrLogout, unitReady()) || x.gets(portName(2), 1, io.EOF) ||
		x.gets(portName(3), 1, io.EOF) {
		t.Error("the wrong program gets the disk")
	}
	x.r.Standby(x.export.Volume)
	x.r.Serve(x.export.Volume, disk{}, nil)
	if !x.gets(portName(4), 1, io.EOF) {
		t.Error("a guest that has started at another node is refused")
	}
}

// TestCutOff: a node keeps the ports that have lost the former disk from the next one, also before the upgrade is
// finished. It does not if they may have opened the next one elsewhere.
func TestCutOff(t *testing.T) {
	for _, isid := range []iscsi.ISID{linuxPort(1), portName(1)} {
		x := newReusedTarget(t, false)
		if !x.gets(isid, 0, ErrUnexported) || !x.gets(isid, 100, ErrUnexported) {
			t.Errorf("%x does not get its own disk", isid)
		}
		x.apply(x.next(false))
		if x.gets(isid, 100, io.EOF, unitReady()) {
			t.Errorf("%x gets another disk", isid)
		}
		if !x.gets(isid, 0, io.EOF, standardInquiry()) || !x.gets(isid, 100, ErrUnexported) {
			t.Errorf("%x cannot open the disk", isid)
		}
		e := x.next(false)
		e.Access = 4
		x.apply(e)
		e.Access = 3
		x.apply(e)
		if !x.gets(isid, 100, io.EOF) {
			t.Errorf("%x is refused after a failover", isid)
		}
	}
}

func TestHostWithTheFormerDiskCannotResetTheTarget(t *testing.T) {
	s, err := newReusedTarget(t, true).login(linuxPort(1), 0)
	if err != nil {
		t.Fatal(err)
	}

	s.send(readBlock())
	<-s.answers

	if got, _, _ := s.Manage(target.Management{Function: target.TargetWarmReset}); got != target.LUNDoesNotExist {
		t.Errorf("expected that the LUN does not exist, got %v", got)
	}
}
