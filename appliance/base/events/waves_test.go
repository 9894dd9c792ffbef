package events

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// ofVolume returns an event about the volume with the number i.
func ofVolume(kind event.Kind, i int) event.Event {
	return event.Event{Kind: kind, Node: ids.Node{1}, Volume: ids.Volume{1, byte(i >> 8), byte(i)},
		Args: event.Args{Volume: fmt.Sprintf("vm-%d-disk-0", i)}}
}

// TestReturnOfNode: the resyncs of many volumes get few entries, which name each volume once for each kind. An event
// about corrupt data among them keeps its entry.
func TestReturnOfNode(t *testing.T) {
	kinds := []event.Kind{event.ResyncStarted, event.MemberAdded, event.ResyncDone}
	for _, x := range []struct {
		volumes int
		each    time.Duration
		most    int
	}{{8, time.Second, 25}, {60, 50 * time.Millisecond, 31}, {600, 50 * time.Millisecond, 50},
		{600, 10 * time.Second, 100}} {
		got := recorded(t, func(l *Log) {
			for i := range x.volumes {
				for _, k := range kinds {
					l.Add(ofVolume(k, i))
				}
				time.Sleep(x.each) // in virtual time
			}
			l.Add(ofVolume(event.Unreadable, 1))
			time.Sleep(maxHold + time.Second)
			l.Add(event.Event{Kind: event.TookOver})
		})
		if len(got) > x.most+1 || got[len(got)-1].Kind != string(event.TookOver) {
			t.Errorf("%+v: %d entries, and the last is %+v", x, len(got), got[len(got)-1])
		}
		named := map[event.Kind][]string{}
		for _, entry := range got {
			e := Decode(entry)
			named[e.Kind] = append(append(named[e.Kind], MoreVolumes(entry)...), e.Args.Volume)
			if n := len(e.Args.MoreVolumes); (n > 0) != strings.Contains(entry.Text, fmt.Sprintf("for %d more", n)) {
				t.Errorf("%d more volumes: %s", n, entry.Text)
			}
		}
		var all []string
		for i := range x.volumes {
			all = append(all, ofVolume("", i).Args.Volume)
		}
		for _, k := range kinds {
			if !slices.Equal(named[k], all) {
				t.Errorf("%+v: %s names %v", x, k, named[k])
			}
		}
		if len(named[event.Unreadable]) != 1 {
			t.Errorf("%+v: %v", x, named[event.Unreadable])
		}
	}
}

// TestWaitingScript: a script that awaits the event of one volume before it goes on to the next gets all entries.
func TestWaitingScript(t *testing.T) {
	var ws waves
	now := time.Unix(1e9, 0)
	for i := range 40 {
		now = now.Add(time.Second)
		got := ws.add(timedEvent{ofVolume(event.ResyncDone, i), now}, now)
		if len(got) == 0 {
			if wait := ws.next().Sub(now); i%(ownEntries+1) != ownEntries || wait > (ownEntries+1)*time.Second {
				t.Fatalf("event %d waits for %v", i, wait)
			}
			now = ws.next()
			got = ws.due(now, false)
		}
		if len(got) != 1 || got[0].Volume != ofVolume("", i).Volume || got[0].Args.MoreVolumes != nil {
			t.Fatalf("event %d: %+v", i, got)
		}
	}
	if ws.due(now.Add(time.Hour), false); len(ws.all) != 0 {
		t.Errorf("%d waves are remembered", len(ws.all))
	}
}

// TestHeldEventsGoFirst: an event with an entry of its own follows the held events of its volume. The end of the node
// records all held events.
func TestHeldEventsGoFirst(t *testing.T) {
	got := recorded(t, func(l *Log) {
		for i := range 20 {
			l.Add(ofVolume(event.ResyncStarted, i))
		}
		l.Add(ofVolume(event.Unreadable, 12))
		l.Add(ofVolume(event.ResyncStarted, 20))
	})
	if len(got) != ownEntries+3 || len(MoreVolumes(got[ownEntries])) != 11 ||
		got[ownEntries+1].Kind != string(event.Unreadable) {
		t.Errorf("%+v", got)
	}
}
