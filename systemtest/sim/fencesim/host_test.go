package fencesim

import (
	"errors"
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/target"
)

const (
	lun = 1
	// scanResponses is about how many responses Linux gets while it examines a new disk.
	scanResponses = 20
	// maxStepsToRead is how many steps a path may need until it reads in a healthy cluster.
	maxStepsToRead = 10
)

// These are operation codes of SCSI.
const testUnitReady, inquiry, read = 0x00, 0x12, 0x28

// hostKind says how a host logs in.
type hostKind string

const (
	linux hostKind = "linux" // a path to each node, which keeps its ISID and counts its responses
	qemu  hostKind = "qemu"  // one path to any node, with a new ISID for each login
)

func (k hostKind) iqn() string { return "iqn.2026-11.example:" + string(k) }

// hostDisk is a volume as one host has it.
type hostDisk struct {
	site   *site
	kind   hostKind
	volume *volume
	paths  []*path

	bootedAfter int  // how many rollbacks the volume had at the host's boot
	hasCached   bool // the host has read before any further rollback
}

func (d *hostDisk) isInnocent() bool { return d.bootedAfter == d.volume.rollbacks }

// boot ends the host's sessions, and empties its caches.
func (d *hostDisk) boot() {
	for _, p := range d.paths {
		p.disconnect()
	}

	d.bootedAfter, d.hasCached, d.paths = d.volume.rollbacks, false, nil

	if d.kind == qemu {
		d.paths = []*path{{disk: d}}
		return
	}

	// Linux numbers its sessions in the order of its attempts, so a boot may use former ISIDs again.
	firstSession := d.site.rand.IntN(6)
	for i, n := range d.site.nodes {
		isid := iscsi.ISID{0x00, 0x02, 0x3d, 5: byte(firstSession + i)}
		d.paths = append(d.paths, &path{disk: d, node: n, isid: isid})
	}
}

func (d *hostDisk) disconnectFrom(n *node) {
	for _, p := range d.paths {
		if p.node == n {
			p.disconnect()
		}
	}
}

// readAt lets the host try to read at the node that serves. An innocent one must succeed.
func (d *hostDisk) readAt(n *node) error {
	for _, p := range d.paths {
		if d.kind == linux && p.node != n {
			continue
		}

		if p.node != n {
			p.disconnect()
		}

		before := p.reads
		for range maxStepsToRead {
			if err := p.advanceAt(n); err != nil {
				return err
			}
		}

		if d.isInnocent() && p.reads == before {
			return p.failure(errInnocentBarred, "it only waits")
		}
	}

	return nil
}

// path is a host's way to its disk.
type path struct {
	disk *hostDisk
	node *node
	isid iscsi.ISID

	session   target.Nexus // nil: it has none
	dropped   error        // why the node has ended the session
	responses uint32       // the ExpStatSN of its next login
	hasOpened bool
	reads     int
}

func (p *path) failure(kind error, what any) error {
	return fmt.Errorf("%w: %s, %s, portal group %d: %v", kind, p.disk.kind, p.disk.volume.name, p.node.group, what)
}

func (p *path) disconnect() {
	if p.session == nil {
		return
	}

	if p.dropped == nil {
		p.dropped = io.EOF
	}

	p.session.End(p.dropped)
	p.session, p.dropped = nil, nil
}

func (p *path) advance() error { return p.advanceAt(pick(p.disk.site, p.disk.site.nodes)) }

// advanceAt takes the path's next step: a login, the opening of the disk, or a read. QEMU logs in at the given node.
func (p *path) advanceAt(n *node) error {
	if p.dropped != nil {
		p.disconnect()
	}

	switch d := p.disk; {
	case !p.hasOpened && !d.isInnocent() && d.hasCached:
		return nil
	case p.session == nil:
		return p.logIn(n)
	case !p.hasOpened:
		p.open()
		return nil
	default:
		return p.read()
	}
}

func (p *path) logIn(n *node) error {
	d, s := p.disk, p.disk.site

	if d.kind == qemu {
		p.node, p.responses = n, 0
		p.isid = iscsi.ISID{0x80, 3: byte(s.rand.Uint32()), byte(s.rand.Uint32()), byte(s.rand.Uint32())}
	}

	l := target.Login{Initiator: d.kind.iqn(), Target: targets.TargetName(d.volume.name), ISID: p.isid,
		Group: p.node.group, ExpStatSN: p.responses, Drop: func(cause error) { p.dropped = cause },
		Ping: func() uint32 { return 0 }}
	if d.volume.isMapped {
		l.Target = targets.CommonName(ids.Cluster{})
	}

	err := p.negotiate(l)
	refusal, isRefused := errors.AsType[*target.Refusal](err)

	switch {
	case err == nil && !p.node.reachesLeader():
		s.seen[loginWithoutLeader]++
	case isRefused && refusal.Temporary:
		s.seen[heldLogin]++
	case err != nil:
		return p.barred(err)
	}

	return nil
}

// negotiate takes the two stages of a login, each of which has a response.
func (p *path) negotiate(l target.Login) error {
	if p.disk.site.planted != admitsWhileLagging {
		if _, err := p.node.targets.Credentials(l); err != nil {
			return err
		}

		p.responses++
	}

	opened, err := p.node.targets.Open(l)
	if err == nil {
		p.session = opened.Nexus
		p.responses++
	}

	return err
}

func (p *path) open() {
	if p.disk.kind == qemu {
		p.hasOpened = p.send(testUnitReady) != nil
	} else if p.send(inquiry) != nil {
		p.hasOpened = true
		p.responses += scanResponses
	}
}

func (p *path) read() error {
	d, s := p.disk, p.disk.site

	if d.kind == linux && s.rand.IntN(2) == 0 && p.send(inquiry) == nil { // as udev and multipathd do
		return nil
	}

	answer := p.send(read)

	switch {
	case answer == nil:
		return nil
	case answer.Status != initiator.StatusGood:
		if sense := initiator.ParseSense(answer.Sense); sense.Key == initiator.KeyIllegalRequest {
			return p.barred(sense)
		}

		return nil
	case !d.isInnocent() && d.hasCached:
		return p.failure(errSleeperServed, "its read succeeds")
	}

	p.reads++
	d.hasCached = d.isInnocent()

	if d.volume.rollbacks > 0 {
		s.seen[readAfterRollback]++
	}

	return nil
}

// barred judges a final refusal.
func (p *path) barred(why any) error {
	if p.disk.isInnocent() {
		return p.failure(errInnocentBarred, why)
	}

	p.disk.site.seen[barredSleeper]++

	return nil
}

// send returns the answer to a command, or nil if the command waits, or the session has ended.
func (p *path) send(operation byte) *target.Task {
	cdb := make([]byte, 16)
	cdb[0] = operation

	switch operation {
	case inquiry:
		cdb[4] = 36
	case read:
		cdb[8] = 1
	}

	done := make(chan struct{})
	t := &target.Task{LUN: target.FlatLUN(lun), CDB: cdb, Read: true, ExpIn: 512,
		Done: func(*target.Task) { close(done) }}

	if p.session.Accept(t).Postpone {
		p.node.commitRecords()
		return nil
	}

	p.session.Execute(t)
	p.node.commitRecords()
	<-done

	if p.dropped != nil {
		return nil
	}

	p.responses++

	return t
}
