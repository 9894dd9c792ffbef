package notify

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/event"
)

// This file lets a message begin with the same cause and next step as the web interface and pmsapp status.

// leadWithProblem sets the message's title and next step from the current problem that its most serious item reports.
// If that item matches no current problem, the message stays unchanged.
func (m *Message) leadWithProblem(items []Item, present []warning.Warning) {
	p := problemOf(items[worst(items)], present)
	if p == nil {
		return
	}
	m.Title, m.Effect, m.Todo, m.Command = singleLine(p.Text), singleLine(p.Effect), singleLine(p.Do), p.Command
	others := 0
	for at, i := range items {
		if importanceOf(items, at) == problem && problemOf(i, present) != p {
			others++
		}
	}
	if others > 0 {
		m.Title += fmt.Sprintf(" (and %d more)", others)
	}
}

// warningsOfEvent maps a kind of event to the kinds of warnings that report the same trouble.
var warningsOfEvent = map[event.Kind][]warning.Kind{
	event.PoolFilling:       {warning.PoolFull.Kind, warning.PoolLow.Kind},
	event.SnapshotReclaimed: {warning.PoolFull.Kind},
	event.TrashReclaimed:    {warning.PoolFull.Kind},
	event.DiskError:         {warning.PoolFailed.Kind, warning.PoolInactive.Kind, warning.LayerFull.Kind},
	event.LinkMTUBlackHole:  {warning.MTUBlackHole.Kind},
	event.ResyncFailed:      {warning.ReplicaMissing.Kind},
}

// problemOf returns the present problem that an item reports. It returns nil if none matches, or if several do, which
// happens because not every event records what it is about.
func problemOf(i Item, present []warning.Warning) (p *warning.Problem) {
	a, volume := event.Decode(i.entry.Args), cmp.Or(i.copyName, i.Volume)
	about := warning.ID{Kind: warning.Kind(i.Warning), Part: a.Part,
		Subject: warning.Subject{Type: warning.Type(a.SubjectType), Name: a.Name, Node: a.Node}}
	for _, w := range present {
		switch s := w.Subject; {
		case string(w.Kind) != i.topic() && (i.Warning != "" ||
			!slices.Contains(warningsOfEvent[event.Kind(i.Kind)], w.Kind)):
		case a.SubjectType != "" && about != w.ID:
		case i.Node != "" && s.Name != i.Node && s.Node != i.Node && s != warning.Volume(volume):
		case volume != "" && s.Type == warning.OfVolume && s.Name != volume:
		case a.Pool != "" && s.Type == warning.OfPool && s.Name != a.Pool:
		case p != nil && p != w.Problem:
			return nil
		default:
			p = w.Problem
		}
	}
	return p
}
