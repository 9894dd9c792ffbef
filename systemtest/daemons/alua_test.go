package daemons

import (
	"context"
	"encoding/binary"
	"log/slog"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// path is one session with one portal, as a multipath host has several.
type path struct {
	t   *testing.T
	s   *initiator.Session
	lun uint64
}

func newPath(t *testing.T, portal string, lun api.LUN) *path {
	t.Helper()
	p := &path{t: t, lun: initiator.LUN(int(lun.Number))}
	// The node may not know the export yet. It closes the connection in that case, and the login is tried again.
	if err := local.Wait(t.Context(), "the login at "+portal, local.Timeout, func(ctx context.Context) (bool, error) {
		var err error
		p.s, err = initiator.Dial(ctx, initiator.Config{Portal: portal, Initiator: "iqn.2026-11.app.pmsapp:multipath",
			Target: lun.Target,
			Log:    slog.New(slog.DiscardHandler)})
		return err == nil, err
	}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.s.Close(); <-p.s.Done() })
	return p
}

func (p *path) run(in int, cdb ...byte) *initiator.Command {
	ended := make(chan struct{})
	cmd := &initiator.Command{LUN: p.lun, CDB: cdb, DataIn: make([]byte, in), Done: func(*initiator.Command) {
		close(ended)
	}}
	p.s.Submit(cmd)
	<-ended
	return cmd
}

// runPastUnitAttentions runs a command, and repeats it while the answer is a unit attention. Those can come before any
// command.
func (p *path) runPastUnitAttentions(in int, cdb ...byte) (cmd *initiator.Command) {
	for range 10 {
		cmd = p.run(in, cdb...)
		if initiator.ParseSense(cmd.Sense).Key != initiator.KeyUnitAttention {
			break
		}
	}
	return cmd
}

// unitAttentions fetches the path's pending unit attentions and returns their codes.
func (p *path) unitAttentions() (codes []uint16) {
	p.t.Helper()
	for range 10 {
		s := initiator.ParseSense(p.run(0, 0x00, 0, 0, 0, 0, 0).Sense)
		if s.Key != initiator.KeyUnitAttention {
			return codes
		}
		codes = append(codes, uint16(s.ASC)<<8|uint16(s.ASCQ))
	}
	p.t.Fatal("no end of unit attentions")
	return nil
}

// ownPort returns the path's port, which the device identification (VPD page 83h) names.
func (p *path) ownPort() (port uint16) {
	p.t.Helper()
	cmd := p.run(512, 0x12, 1, 0x83, 2, 0, 0)
	if cmd.Err != nil || cmd.Status != 0 {
		p.t.Fatal(cmd.Err, cmd.Status)
	}
	for b := cmd.DataIn[4 : 4+binary.BigEndian.Uint16(cmd.DataIn[2:])]; len(b) >= 4; b = b[4+int(b[3]):] {
		if b[1]&0x3f == 0x14 { // relative target port identifier, of the target port
			return binary.BigEndian.Uint16(b[6:])
		}
	}
	p.t.Fatal("no relative target port identifier")
	return 0
}

// groups sends REPORT TARGET PORT GROUPS and returns the states by port.
func (p *path) groups() map[uint16]byte {
	p.t.Helper()
	cmd := p.runPastUnitAttentions(512, 0xa3, 0x0a, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0)
	if cmd.Err != nil || cmd.Status != 0 {
		p.t.Fatalf("%v, status %x, sense %x", cmd.Err, cmd.Status, cmd.Sense)
	}
	all := map[uint16]byte{}
	for b := cmd.DataIn[4 : 4+binary.BigEndian.Uint32(cmd.DataIn)]; len(b) >= 12; b = b[12:] {
		group, port := binary.BigEndian.Uint16(b[2:]), binary.BigEndian.Uint16(b[10:])
		if _, twice := all[port]; twice || group != port || b[7] != 1 {
			p.t.Fatalf("%x", cmd.DataIn)
		}
		all[port] = b[0] & 0xf
	}
	return all
}

// TestALUAPaths: a multipath host has a session with each node's own portal, and none with the virtual address. The
// numbers of ports and groups do not change, all paths agree on which one is active, and a failover is reported on the
// sessions that exist already.
func TestALUAPaths(t *testing.T) {
	t.Parallel()
	c := testsite.New(t, testsite.Options{Nodes: 3})
	c.CreateVolume(api.NewVolume{Name: "v", Size: 64 << 20, Replicas: 3})
	lun := c.Export(api.NewLUN{Volume: "v"})
	st := settled(c)
	paths, ports := map[string]*path{}, map[string]uint16{}
	for _, n := range c.Nodes {
		paths[n.Name] = newPath(t, n.Config.Address.Portal, lun)
		ports[n.Name] = paths[n.Name].ownPort()
	}
	// agree waits until all remaining paths report that one port of a node is active and all others are standby. It
	// then checks that I/O works at the active port.
	agree := func(active string) {
		t.Helper()
		for name, p := range paths {
			c.Await(name+" to see "+active+" active", func(context.Context) (bool, error) {
				groups := p.groups()
				if len(groups) != 4 { // the ports of three nodes, and the virtual address
					t.Fatalf("%s reports %v", name, groups)
				}
				for node, port := range ports {
					if state, ok := groups[port]; !ok || (node == active) != (state == 0) || state == 0xf {
						return false, nil
					}
				}
				return true, nil
			})
			// A host that finds this path now must learn the size of the disk here: it does not ask again when the
			// path becomes active.
			if capacity := p.runPastUnitAttentions(8, 0x25, 0, 0, 0, 0, 0, 0, 0, 0, 0); capacity.Err != nil ||
				capacity.Status != 0 ||
				binary.BigEndian.Uint32(capacity.DataIn) != 64<<20/512-1 {
				t.Fatalf("READ CAPACITY at %s: %v, status %x, sense %x, data %x", name, capacity.Err, capacity.Status,
					capacity.Sense, capacity.DataIn)
			}
			read := p.runPastUnitAttentions(4096, 0x28, 0, 0, 0, 0, 0, 0, 0, 8, 0)
			switch s := initiator.ParseSense(read.Sense); {
			case name == active && (read.Err != nil || read.Status != 0):
				t.Fatalf("READ at the active port: %v, status %x, sense %x", read.Err, read.Status, read.Sense)
			case name != active && (s.Key != initiator.KeyNotReady || s.ASC != 4 || s.ASCQ != 0x0b):
				t.Fatalf("READ at a port that stands by: %v, status %x, sense %x", read.Err, read.Status, read.Sense)
			}
		}
	}
	agree(st.Leader)
	for range 2 {
		old := st.Leader
		c.Must(c.Kill(c.Index(old)))
		delete(paths, old)
		st = c.AwaitStatus("another node to serve", func(s api.Status) bool {
			return s.Leader != "" && s.Leader != old && len(s.Volumes) == 1 && s.Volumes[0].Served
		})
		// The same session reports that the state has changed, and the path that was standby is active.
		var reported []uint16
		if err := local.Wait(t.Context(), "the unit attention", local.Timeout, func(context.Context) (bool, error) {
			reported = append(reported, paths[st.Leader].unitAttentions()...)
			if slices.Contains(reported, 0x2a06) {
				return true, nil
			}
			return false, nil
		}); err != nil {
			t.Fatalf("%v: told %x", err, reported)
		}
		agree(st.Leader)
		c.Must(c.Start(c.Index(old)))
		settled(c)
		paths[old] = newPath(t, c.Nodes[c.Index(old)].Config.Address.Portal, lun)
		if got := paths[old].ownPort(); got != ports[old] {
			t.Errorf("the port of %s was %d and is %d", old, ports[old], got)
		}
		agree(st.Leader)
	}
}
