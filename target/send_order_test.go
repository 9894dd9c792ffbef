package target_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/internal/vnet"
	"github.com/pmsapp/pmsapp/target"
)

const longReads, longRead = 6, 2<<20 + 512

// behindLongReads returns a client on a link of 100 Mbit/s, whose long reads of LUN 1 have ended and wait to be sent.
func behindLongReads(t *testing.T) (*target.Server, *client) {
	var network vnet.Network
	l, err := network.Listen("127.0.0.1:3260")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	t.Cleanup(func() { time.Sleep(time.Minute) }) // the link delivers its last segment

	p := &fakeProvider{}
	s, _ := serveInMemory(t, p, func(c *target.Config) {
		c.Provider = openWith{p, func(x *fakeNexus) target.Nexus { return failingNexus{x} }}
	})
	c := dial(t, inMemory{l.Addr(), &network})
	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	go s.ServeConn(vnet.NewLink(accepted, 12_500_000, 1<<20))
	if err := c.tryLogin(loginConfig(), 0); err != nil {
		t.Fatal(err)
	}

	for range longReads {
		c.send(readCommand(longRead), nil)
	}
	time.Sleep(time.Millisecond)
	return s, c
}

// failingNexus answers the command fakeFail with CHECK CONDITION.
type failingNexus struct{ *fakeNexus }

const fakeFail = 0xc3

func (x failingNexus) Execute(t *target.Task) {
	if t.CDB[0] == fakeFail {
		t.Status = 2
	}
	x.fakeNexus.Execute(t)
}

// completionOrder receives the responses to all commands and requests, checks their data, and returns their tags.
func (c *client) completionOrder() (tags []uint32) {
	received, pdus, open := map[uint32]int{}, map[uint32]uint32{}, uint32(0)
	for len(tags) < int(c.itt) {
		a, err := c.recv()
		if err != nil {
			c.t.Fatal(err)
		}
		tag := a.ITT()
		if open != 0 && tag != open {
			c.t.Fatalf("a PDU of task %d came within a sequence of task %d, expected the sequence to end", tag, open)
		}

		if a.Opcode() == iscsi.OpDataIn {
			if int(a.Offset()) != received[tag] || a.DataSN() != pdus[tag] {
				c.t.Fatalf("Data-In %d at %d, expected %d at %d", a.DataSN(), a.Offset(), pdus[tag], received[tag])
			}
			for i, b := range a.data {
				if b != pattern(received[tag]+i) {
					c.t.Fatalf("byte %d of task %d is %d, expected its pattern", received[tag]+i, tag, b)
				}
			}
			received[tag] += len(a.data)
			pdus[tag]++
		}

		open = 0
		if !a.Final() {
			open = tag
		}
		if a.Opcode() != iscsi.OpDataIn || a.Has(iscsi.FlagStatus) {
			tags = append(tags, tag)
			if tag <= longReads && received[tag] != longRead {
				c.t.Fatalf("read %d has ended after %d bytes, expected %d", tag, received[tag], longRead)
			}
		}
	}
	return tags
}

func TestShortResponsePassesLongReadsInPieces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, c := behindLongReads(t)
		c.send(readCommand(4096), nil)

		if order := c.completionOrder(); order[0] != longReads+1 && order[1] != longReads+1 {
			t.Errorf("the tasks have ended in the order %v, expected the last one among the first two", order)
		}
	})
}

// TestFencedResponsesKeepTheirPlace enumerates the responses from which a host learns that other tasks have ended.
func TestFencedResponsesKeepTheirPlace(t *testing.T) {
	management := func(f target.Function) *iscsi.BHS {
		h := new(iscsi.BHS)
		h.Init(iscsi.OpTaskReq, iscsi.FlagFinal|byte(f))
		h[9] = 1 // LUN 1
		h.SetRefTag(longReads)
		return h
	}
	ordered := readCommand(512)
	ordered.SetFlags(ordered.Flags()&^iscsi.AttrMask | byte(target.Ordered))

	for name, request := range map[string]*iscsi.BHS{
		"the abort of a read":    management(target.AbortTask),
		"a reset":                management(target.LogicalUnitReset),
		"CHECK CONDITION":        command(fakeFail, iscsi.FlagFinal, 0, 0),
		"PERSISTENT RESERVE OUT": command(0x5f, iscsi.FlagFinal, 0, 0),
		"an ORDERED task":        ordered,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, c := behindLongReads(t)
				h := *request
				c.send(&h, nil)
				c.send(readCommand(4096), nil)

				if order := c.completionOrder(); order[longReads] != longReads+1 {
					t.Errorf("the order is %v, expected task %d to keep its place", order, longReads+1)
				}
			})
		})
	}
}

func TestSessionThatEndsWithinALongReadReturnsItsMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, c := behindLongReads(t)
		time.Sleep(200 * time.Millisecond)
		c.conn.Close()
		time.Sleep(time.Minute)

		if small, large := s.Free(); small != large || len(s.Sessions()) > 0 {
			t.Errorf("%d bytes are still taken by %d sessions, expected none", small-large, len(s.Sessions()))
		}
	})
}
