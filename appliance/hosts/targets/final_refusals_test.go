package targets

import (
	"fmt"
	"io"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/internal/origin"
	"github.com/pmsapp/pmsapp/target"
)

// laggingNode is a follower whose catalog lacks the last change.
type laggingNode struct {
	*worldNode
	export    Export
	host      Host
	second    Unit
	isLagging atomic.Bool // before that, the node finds that it is up to date
}

func (n *laggingNode) apply() {
	var err error
	if n.w.mapped {
		err = n.hosts.Apply(nil, []Host{n.host}, []Unit{n.export.Unit, n.second})
	} else {
		err = n.hosts.Apply([]Export{n.export}, nil, nil)
	}

	if err != nil {
		n.w.t.Error(err)
	}
}

// laggingAnswer is an answer that rests on the catalog.
type laggingAnswer struct {
	name     string
	isMapped bool
	// The function lack takes from the catalog what the host needs, and ask returns the answer to the host.
	lack func(*laggingNode)
	ask  func(*laggingNode) string
	// These are the answers if the leader's catalog is the same, if it is newer, and if no leader answers.
	ifSame, ifNewer, ifCutOff string
}

func askLogin(isDiscovery bool) func(*laggingNode) string {
	return func(n *laggingNode) string {
		n.isLagging.Store(true)
		_, status := n.connect(linuxPort(1), isDiscovery)

		return status.String()
	}
}

// askCommand returns the result of a command, and the first four bytes of its data.
func askCommand(command probe, lun uint16) func(*laggingNode) string {
	return func(n *laggingNode) string {
		host, status := n.connect(portName(1), false)
		if host == nil {
			return status.String()
		}
		if !n.export.Reused { // There a TEST UNIT READY would open the disk.
			host.attentions()
		}

		n.isLagging.Store(true)
		result, data := host.await(host.start(&command, lun), time.Second)

		return fmt.Sprintf("%s%x", result, data[:min(len(data), 4)])
	}
}

func laggingAnswers() []laggingAnswer {
	ok, again := iscsi.LoginOK.String(), comeAgain.String()
	forbidden, failed := iscsi.LoginForbidden.String(), iscsi.LoginAuthFailed.String()
	login, read, write := askLogin(false), probeOf("READ(10)"), probeOf("WRITE(10)")
	inquiry := probe{cdb: []byte{0x12, 0, 0, 0, 1}, in: 1}
	requestSense := probe{cdb: []byte{0x03, 0, 0, 0, 3}, in: 3}
	reportLUNs := probe{cdb: []byte{0xa0, 0, 0, 0, 0, 0, 0, 0, 0, 64}, in: 64}

	noTarget := func(n *laggingNode) { n.export.Name, n.host.IQNs = "other", nil }
	noInitiator := func(n *laggingNode) { n.export.Initiators = []string{"iqn.other"} }
	noLUN := func(n *laggingNode) { n.host.LUNs = n.host.LUNs[:1] }
	otherLUN := func(n *laggingNode) { n.export.LUN = 2 }
	noOpener := func(n *laggingNode) { n.export.Reused = true }
	readOnly := func(n *laggingNode) { n.export.ReadOnly, n.host.LUNs = true, []HostLUN{{n.w.volume, 1, true}} }
	noAddress := func(n *laggingNode) {
		n.export.From = origin.Only(netip.MustParsePrefix("198.51.100.0/24"))
		n.host.From = n.export.From
	}
	oldSecret := func(n *laggingNode) {
		n.export.CHAP = iscsi.Credentials{Name: "old", Secret: []byte("0123456789ab")}
		n.host.CHAP = n.export.CHAP
	}

	return []laggingAnswer{
		{"login to a new target", false, noTarget, login, again, again, again},
		{"login of a new host", true, noTarget, login, again, again, again},
		{"login of a new initiator", false, noInitiator, login, forbidden, ok, again},
		{"login from a new address", false, noAddress, login, forbidden, ok, again},
		{"login of a host from a new address", true, noAddress, login, forbidden, ok, again},
		{"login with new credentials", false, oldSecret, login, failed, ok, again},
		{"login of a host with new credentials", true, oldSecret, login, failed, ok, again},
		{"discovery of the first target", false, noInitiator, askLogin(true), again, ok, again},
		{"discovery of a further target", false, noTarget, askLogin(true), ok, ok, again},
		{"read of a new LUN", true, noLUN, askCommand(read, 2), "5/2500", "6/3f0e", "2/040a"},
		{"read of an export's new LUN", false, otherLUN, askCommand(read, 1), "5/2500", "dropped", "2/040a"},
		{"INQUIRY of a new LUN", true, noLUN, askCommand(inquiry, 2), "good7f", "busy", "busy"},
		{"REQUEST SENSE of a new LUN", true, noLUN, askCommand(requestSense, 2), "good700005", "busy", "busy"},
		{"INQUIRY that begins a scan", true, noLUN, askCommand(inquiry, 0), "good7f", "good7f", "good7f"},
		{"REPORT LUNS", true, noLUN, askCommand(reportLUNs, 0), "good00000008", "good00000010", "good00000008"},
		{"write to a map that was read-only", true, readOnly, askCommand(write, 1), "7/2700", "busy", "busy"},
		{"write to an export that was read-only", false, readOnly, askCommand(write, 1), "7/2700", "dropped", "busy"},
		{"read of a disk that was opened elsewhere", false, noOpener, askCommand(read, 1), "5/2500", "dropped",
			"dropped"},
	}
}

// check compares the answer of a follower. The function catchUp plays the leader, and may apply the missing change.
func (a laggingAnswer) check(t *testing.T, when, want string, catchUp func(applyChange func()) bool) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, a.isMapped)
		defer w.close()

		second := Unit{Volume: ids.NewVolume(), Name: "second", Geometry: geometry}
		export := exportOf(w.volume)
		export.Access, export.Paths = groupA, PathsNodes
		host := Host{Name: "h", IQNs: []string{"iqn.h"}, Paths: PathsNodes,
			LUNs: []HostLUN{{w.volume, 1, false}, {second.Volume, 2, false}}}

		n := &laggingNode{worldNode: w.a, export: export, host: host, second: second}
		a.lack(n)
		export.Reused, export.Openers = n.export.Reused, []Opener{{Initiator: "iqn.h"}}
		newest := &laggingNode{worldNode: w.a, export: export, host: host, second: second}

		n.hosts.cfg.Stale = func(target.Login, error) {}
		n.hosts.cfg.Current = currentIf(func() bool { return !n.isLagging.Load() || catchUp(newest.apply) })
		n.apply()
		n.serve()

		if got := a.ask(n); got != want {
			t.Errorf("%s, %s: got %q, want %q", a.name, when, got, want)
		}
	})
}

// TestLaggingNodeGivesNoFinalRefusal enumerates the answers to iSCSI hosts that a follower takes from its catalog.
func TestLaggingNodeGivesNoFinalRefusal(t *testing.T) {
	for _, a := range laggingAnswers() {
		a.check(t, "with a current catalog", a.ifSame, func(func()) bool { return true })
		a.check(t, "without a leader", a.ifCutOff, func(func()) bool { return false })
		a.check(t, "with an old catalog", a.ifNewer, func(applyChange func()) bool {
			applyChange()
			return true
		})
	}
}

func TestIdleGuestWithFormerDiskStaysRefusedAfterAnotherHasOpenedTheNewOne(t *testing.T) {
	x := newReusedTarget(t, true)
	idle, err := x.login(portName(1), 1)
	if err != nil {
		t.Fatal(err)
	}

	if !x.gets(portName(2), 1, io.EOF, unitReady()) {
		t.Fatal("expected the new guest to get the disk, but it is refused")
	}

	read := idle.send(readBlock())
	<-idle.answers
	if read.Status == 0 || idle.dropped != nil {
		t.Errorf("expected a final refusal, but got the status %d, and the end %v", read.Status, idle.dropped)
	}
}
