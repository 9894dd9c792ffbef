package targets

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
)

func probeOf(name string) probe {
	all := probes()
	return all[slices.IndexFunc(all, func(p probe) bool { return p.name == name })]
}

// lazy is a device that takes some time for each read, so that commands are always in flight, and that hangs once.
type lazy struct {
	block.Device
	takes       time.Duration
	hangs, goes time.Time
}

func (d lazy) Submit(r *block.Request) {
	if r.Op != block.Read || r.Len == 0 {
		d.Device.Submit(r)
		return
	}
	takes, now := d.takes, time.Now()
	if now.After(d.hangs) && now.Before(d.goes) {
		takes = d.goes.Sub(now)
	}
	time.AfterFunc(takes, func() { d.Device.Submit(r) })
}

// crowd is what hosts have counted that share a unit and read from it all the time.
type crowd struct {
	reads, aborts, resets int
	worst                 time.Duration
}

// crowded lets hosts read for some minutes. If resets is set, one host resets the unit in each minute, each time
// another one.
func crowded(t *testing.T, hosts, minutes int, resets bool, d lazy) (c crowd) {
	w := newWorld(t, false)
	defer w.close()
	w.known, w.raft = true, groupA
	w.catalog(groupA, groupA)
	d.Device = &fakeMirror{data: w.data, size: w.size}
	w.a.hosts.Serve(w.volume, d, w.store)
	over := make(chan struct{})
	var all []*linuxHost
	var orders []chan struct{}
	var running sync.WaitGroup
	for n := range hosts {
		i, status := w.a.connect(portName(byte(n)), false)
		if i == nil {
			t.Fatal(status)
		}
		i.attentions()
		l, order := &linuxHost{initiator: i, read: probeOf("READ(10)"), depth: 2, open: map[uint32]sent{}},
			make(chan struct{})
		all, orders = append(all, l), append(orders, order)
		running.Go(func() { l.run(order, over) })
	}
	for n := range minutes {
		time.Sleep(time.Minute)
		if resets {
			orders[n] <- struct{}{}
		}
	}
	time.Sleep(2 * linuxCommand) // by then hosts have noticed every command that was lost
	close(over)
	running.Wait()
	for _, l := range all {
		c = crowd{c.reads + l.done, c.aborts + l.aborts, c.resets + l.resets, max(c.worst, l.worst)}
	}
	t.Logf("%d reads, %d commands were aborted after their time, %d resets that nobody has ordered; the longest read "+
		"took %v",
		c.reads, c.aborts, c.resets, c.worst)
	return c
}

// TestResetsEnd: 32 hosts share a unit, and each minute one of them resets it. No other host resets the unit because
// of that, and no command takes long.
func TestResetsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const hosts, minutes = 32, 10
		c := crowded(t, hosts, minutes, true, lazy{takes: time.Second})
		if c.resets > 0 || c.aborts > 0 || c.worst > 5*time.Second || c.reads < hosts*minutes*60 {
			t.Error("a reset has an echo")
		}
	})
}

// TestHangStartsNoResets: a disk hangs for longer than the hosts' timeout for a command. The hosts abort their
// commands, but do not reset the unit.
func TestHangStartsNoResets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hangs := time.Now().Add(30 * time.Second)
		c := crowded(t, 8, 2, false, lazy{takes: time.Second, hangs: hangs,
			goes: hangs.Add(linuxCommand + 15*time.Second)})
		if c.resets > 0 || c.aborts != 8*2 || c.worst > linuxCommand+20*time.Second {
			t.Error("a hang has hosts reset the unit")
		}
	})
}

// TestPreemptedIsNotified: PREEMPT AND ABORT answers the commands that it has aborted, although the disk hangs. So a
// host that is still alive learns at once that it is fenced.
func TestPreemptedIsNotified(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, false)
		defer w.close()
		w.known, w.raft = true, groupA
		w.catalog(groupA, groupA)
		w.a.hosts.Serve(w.volume, lazy{Device: &fakeMirror{data: w.data, size: w.size}, takes: time.Hour}, w.store)
		i := w.a.fresh("", nil)
		o, _ := w.a.connect(portName(2), false)
		o.attentions()
		reserve := func(i *initiator, action, key, service byte) {
			t.Helper()
			// The reservation type is WRITE EXCLUSIVE, REGISTRANTS ONLY.
			c := probe{cdb: []byte{0x5f, action, 5, 0, 0, 0, 0, 0, 24, 0}, out: make([]byte, 24)}
			c.out[7], c.out[15] = key, service
			if got, _, _ := i.do(&c); got != "good" {
				t.Fatalf("PERSISTENT RESERVE OUT, action %d: %s", action, got)
			}
		}
		reserve(i, 0, 0, 1)
		reserve(i, 1, 1, 0)
		reserve(o, 0, 0, 2)
		c := probeOf("READ(10)")
		tag := i.start(&c, 1)
		synctest.Wait()
		reserve(o, 5, 2, 1)
		if got, _ := i.await(tag, time.Second); got != "status 40" {
			t.Errorf("the read of the preempted: %s", got)
		}
		if a, _ := i.attentions(); !slices.Equal(a, []string{"2a05"}) {
			t.Errorf("the preempted is told %v", a)
		}
		i.conn.Close()
		o.conn.Close()
	})
}
