package events

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Entry returns the entry of the event log for an event that happened at a certain time.
func Entry(e event.Event, at time.Time) catalog.Event {
	entry := catalog.EntryOf(e)
	counted := countedEvents(e.Args)
	entry.Time, entry.Text = at, truncate(entry.Text, catalog.MaxText-len(counted))+counted
	return entry
}

// countedEvents returns the end of the text of an entry that stands for several events, or "".
func countedEvents(a event.Args) string {
	more := truncate(a.MoreVolumesText(), catalog.MaxText/2)
	if a.Times <= 1 {
		return more
	}
	return fmt.Sprintf(" (%d times since %s)", a.Times, a.First.UTC().Format("2006-01-02 15:04:05 UTC")) + more
}

// truncate shortens a text without splitting a UTF-8 character. The parameter most is the maximum length in bytes.
func truncate(text string, most int) string {
	if len(text) <= most {
		return text
	}
	return strings.ToValidUTF8(text[:most], "")
}

// Decode returns the event that an entry of the log stands for. If an older release has written the entry, most
// arguments are missing.
func Decode(entry catalog.Event) event.Event { return decodeStored(withoutPrivateValues(entry)) }

func decodeStored(entry catalog.Event) event.Event {
	e := event.Event{Kind: event.Kind(entry.Kind), Volume: entry.Volume, Node: entry.Node}
	if entry.Args == "" {
		e.Args = storedArgs(entry)
	} else {
		e.Args = event.Decode(entry.Args)
	}
	return e
}

// MoreVolumes returns the names of the further volumes for which an entry stands. It is cheaper than Decode.
func MoreVolumes(entry catalog.Event) []string {
	if !strings.Contains(entry.Args, `"more_volumes"`) {
		return nil
	}
	return Decode(entry).Args.MoreVolumes
}

// Text returns the human-readable text of an entry of the event log.
func Text(entry catalog.Event) string {
	if entry.Args != "" && event.RowOf(event.Kind(entry.Kind)).IsFromCatalog {
		return Decode(entry).Text()
	}
	return withoutPrivateValues(entry).Text
}

// VolumeName returns the name of a volume, or "" if it is not known. The catalog forgets a volume that is deleted for
// good. Then the name is taken from the last event which says that it was deleted. The log keeps this event for longer
// than the others about that volume, because it drops the oldest first.
func VolumeName(st *catalog.State, id ids.Volume) string {
	if name := listedName(st, id); name != "" {
		return name
	}
	for _, e := range slices.Backward(st.Events) {
		if k := event.Kind(e.Kind); e.Volume != id || k != event.VolumeDeleted && k != event.VolumePurged {
			continue
		}
		if name := Decode(e).Args.Volume; name != "" {
			return name
		}
	}
	return ""
}

// listedName returns the name of a volume that the catalog has, also in the trash, or "". A standby volume is
// called by the name of its original.
func listedName(st *catalog.State, id ids.Volume) string {
	if v, ok := st.Volumes[id]; v.Standby != nil {
		return v.Standby.Name
	} else if ok {
		return v.Name
	}
	return st.Trash[id].Volume.Name
}

// poolOf returns the path of the pool in which a node has its replica of a volume, or "".
func poolOf(st *catalog.State, v ids.Volume, n ids.Node) string {
	for _, p := range st.Nodes[n].Pools {
		if slices.Contains(st.Volumes[v].Replicas, catalog.Place{Node: n, Pool: p.ID}) {
			return p.Path
		}
	}
	return ""
}
