package notify

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/private"
)

// Message is what is sent to a receiver at one time: a single event, or all events since the previous message.
type Message struct {
	// ID is the same each time when this message is sent again, even if another leader sends it.
	ID      string    `json:"id"`
	Cluster string    `json:"cluster"` // the id of the cluster
	Sender  string    `json:"sender"`  // the name of the node that leads
	Time    time.Time `json:"time"`    // of the newest item
	Level   Level     `json:"level"`   // the highest level among the items
	Title   string    `json:"title"`   // the worst news and its cause, in one line
	Items   []Item    `json:"items"`   // in the order of their times
	// If the most serious item is about a problem that still exists, Todo is the admin's next step, and Command is the
	// CLI command for that step. Effect says what has stopped, or would stop.
	Effect  string `json:"effect,omitempty"`
	Todo    string `json:"todo,omitempty"`
	Command string `json:"command,omitempty"`
	// Lasting has the texts of the alarms that have not ended. It is set only if the receiver was unreachable for so
	// long that events left the event log before they were sent. In a weekly report it lists the current warnings
	// instead.
	Lasting []string `json:"lasting,omitempty"`
	// ClusterName is the name that the cluster has when the message is sent, if it has one.
	ClusterName string `json:"cluster_name,omitempty"`

	// The following fields are what the text for people is made from. Their wording may change with each release.
	Reports  []Report  `json:"reports,omitempty"`  // the most serious first; after good news, the problems that remain
	Resolved []string  `json:"resolved,omitempty"` // a sentence for each warning that has ended
	State    string    `json:"state,omitempty"`    // what has stopped in the cluster, or would stop if a node died
	Sections []Section `json:"sections,omitempty"` // the figures of a weekly report
	Link     string    `json:"link,omitempty"`     // the URL of the web interface

	details []Item // Items, with the headline's names in their texts; nil: the message was not explained
}

// Item is one event, or several similar events.
type Item struct {
	ID      string    `json:"id"` // the event's id, the same in every message and for every receiver
	Time    time.Time `json:"time"`
	Level   Level     `json:"level"`
	Kind    string    `json:"kind"`              // of the event; "warning": one began, "warning-over": it ended
	Warning string    `json:"warning,omitempty"` // the kind of the warning that began or ended
	Node    string    `json:"node,omitempty"`    // the name of the node that the event is about
	Volume  string    `json:"volume,omitempty"`  // the name of the volume that the event is about
	Text    string    `json:"text"`
	// Count is how many events the item stands for. They are of the same kind, and Time is the time of the first one.
	// Last is the time of the last event, and Text, Node and Volume also come from the last event.
	Count int       `json:"count"`
	Last  time.Time `json:"last"`

	entry    catalog.Event // the last event's entry in the log
	copyName string        // what commands and warnings call the volume, if it is a standby volume
	isShort  bool          // Text is a sentence of the headline, which names its subject by itself
}

// maxItemsPerKind is how many events of one kind get an item of their own. Further events are counted in the last of
// these items.
const maxItemsPerKind = 4

// maxLasting is how many warnings Message.Lasting names. One more line says how many others there are.
const maxLasting = 20

// compose returns the message with the events after r.Delivered and up to r.Until. A message without items need not be
// sent.
func compose(st *catalog.State, r catalog.Receiver, sender string) Message {
	m := Message{ID: fmt.Sprintf("%.16s-%d-%d", st.Lineage.String(), r.Added, r.Until),
		Cluster: st.Cluster.String(), Sender: sender}
	least, _ := ParseLevel(r.MinLevel)
	for _, k := range r.Missed {
		i := item(st, catalog.Event{Time: k.First, Kind: k.Kind, Warning: k.Warning, Text: k.Text})
		if i.Level >= least {
			i.Count, i.Last = k.Count, k.Last
			m.Items = append(m.Items, i)
		}
	}
	lost := len(m.Items) > 0
	alike := map[string]int{} // how many events there are of each kind
	for _, e := range eventsAfter(st.Events, r.Delivered) {
		if e.Index > r.Until {
			break
		}
		i := item(st, e)
		if i.Level < least && !announcesChangeOf(e, r.Name) {
			continue
		}
		kind := e.Kind + " " + e.Warning
		if alike[kind]++; alike[kind] > maxItemsPerKind {
			m.join(i)
			continue
		}
		m.Items = append(m.Items, i)
	}
	if len(m.Items) == 0 {
		return m
	}
	slices.SortStableFunc(m.Items, func(a, b Item) int { return a.Time.Compare(b.Time) })
	for _, i := range m.Items {
		m.Level = max(m.Level, i.Level)
		if i.Last.After(m.Time) {
			m.Time = i.Last
		}
	}
	if lost {
		m.Lasting = lasting(st)
	}
	m.Title = title(m.Items)
	return m
}

// eventsAfter returns the events whose index is higher than the given one.
func eventsAfter(events []catalog.Event, index uint64) []catalog.Event {
	i, _ := slices.BinarySearchFunc(events, index+1, func(e catalog.Event, i uint64) int {
		return cmp.Compare(e.Index, i)
	})
	return events[i:]
}

// join counts an event in the last item of the same kind, instead of adding an item for it.
func (m *Message) join(i Item) {
	for at := range slices.Backward(m.Items) {
		o := &m.Items[at]
		if o.Kind == i.Kind && o.Warning == i.Warning {
			o.Count++
			o.Last, o.Text, o.Node, o.Volume, o.entry = i.Last, i.Text, i.Node, i.Volume, i.entry
			o.copyName = i.copyName
			return
		}
	}
}

// item returns an item that stands for one event.
func item(st *catalog.State, e catalog.Event) Item {
	i := Item{ID: digest(st, e.Kind, e.Time, e.Text), Time: e.Time, Level: LevelOf(e), Kind: e.Kind,
		Warning: e.Warning, Text: events.Text(e), Count: 1, Last: e.Time, entry: e}
	if !e.Volume.IsZero() {
		i.Volume = events.VolumeName(st, e.Volume)
	}
	if v := st.Volumes[e.Volume]; v.Standby != nil {
		i.copyName = v.Name
	}
	if n, ok := st.Nodes[e.Node]; ok {
		i.Node = n.Name
	}
	return i
}

// digest returns an id for an event, computed as a hash of its content. The log index is not usable as an id, because
// all events of one catalog command share it, and the log may have dropped some of them.
func digest(st *catalog.State, kind string, at time.Time, text string) string {
	h := sha256.Sum256(fmt.Appendf(nil, "%s %s %d %s", st.Lineage, kind, at.UnixNano(), text))
	return hex.EncodeToString(h[:8])
}

func lasting(st *catalog.State) (all []string) {
	for _, a := range st.Alarms {
		all = append(all, private.HideStored(a.Text))
	}
	slices.Sort(all)
	return firstFew(all)
}

// firstFew returns the first maxLasting texts of warnings, and a line about the others.
func firstFew(all []string) []string {
	if more := len(all) - maxLasting; more > 0 {
		all = append(all[:maxLasting], fmt.Sprintf("and %d more: pmsapp status has all", more))
	}
	return all
}

// Waiting returns how many events are still to be sent to a receiver. It leaves out those below the receiver's level.
func Waiting(st *catalog.State, r catalog.Receiver) (n int) {
	r.Until, r.Missed = math.MaxUint64, slices.Concat(r.Missed, r.Later)
	for _, i := range compose(st, r, "").Items {
		n += i.Count
	}
	return n
}
