package notify

import (
	"cmp"
	"fmt"
	"slices"
)

// This file chooses the title of a message, which is the subject of a mail. Many people read nothing else, so it names
// the worst news and its cause. The choice depends only on kinds and levels.

// maxTitle is the length of the longest title, in bytes.
const maxTitle = 200

// titlePriority lists kinds of warnings and events, the worst first. It breaks ties between problems of the same level
// when the title is chosen. Lost data comes first, then what has broken, and then what follows from that. All other
// kinds come after these. An entry applies to both the warning and the event with that name.
var titlePriority = slices.Concat(dataLosses, []string{
	"power-ending", "pool-failed", "pool-inactive", "node-away", "state-disk", "link", "link-narrow", "disk-error",
	"pool-full", "no-leader", "volume-waits", "outage", "host-path", "replica-missing", "snapshot-given-up",
	"trash-gave-way",
})

// dataLosses lists the kinds that report lost or wrong data, the worst first.
var dataLosses = []string{"data-unreadable", "unflushed-lost", "volume-stale", "replicas-differ"}

func (i Item) isDataLoss() bool { return i.Kind != over && slices.Contains(dataLosses, i.topic()) }

// causes returns the kinds of warnings and events that can be the cause of the given kind, the most likely first.
func causes(kind string) []string {
	switch kind {
	case "data-unreadable", "replica-mended", "member-foreign":
		return []string{"pool-failed", "disk-error"}
	case "unflushed-lost", "no-leader", "outage":
		return []string{"power-ending", "node-away", "state-disk", "link", "link-narrow"}
	case "volume-waits", "replica-missing", "replica-lost", "replica-stuck", "resync-failed", "snapshot-copies",
		"resync-stuck", "clone-source", "going-back", "schedule":
		return []string{"pool-failed", "pool-inactive", "node-away", "pool-full", "link", "link-narrow", "disk-error"}
	case "host-path", "volume-server", "virtual-address":
		return []string{"node-away", "link", "link-narrow"}
	case "snapshot-given-up", "trash-gave-way":
		return []string{"pool-full", "pool-fills", "pool-low", "pool-filling"}
	}
	return nil
}

// importance ranks the items of a message. A higher value is more important.
type importance int

const (
	routine importance = iota // an event of normal operation
	relief                    // a warning is over
	passed                    // a warning began, and the same message says that it is over
	problem                   // a warning began or became worse, or something went wrong
)

// importanceOf returns the importance of the item at an index. The items are in the order of their times.
func importanceOf(items []Item, at int) importance {
	i := items[at]
	switch {
	case i.Kind == over:
		return relief
	case i.Kind != began && i.Level == Info:
		return routine
	case i.Kind == began && i.Count <= 1 && slices.ContainsFunc(items[at+1:], func(o Item) bool {
		return o.Kind == over && o.Warning == i.Warning && o.Node == i.Node && o.Volume == i.Volume &&
			o.Time.After(i.Time)
	}):
		return passed
	}
	return problem
}

// topic returns the kind of the warning that an item is about, or else the kind of its event.
func (i Item) topic() string { return cmp.Or(i.Warning, i.Kind) }

// priority ranks an item by the position of its topic in titlePriority, where earlier topics rank higher. It is 0 for
// topics that are not listed.
func (i Item) priority() int {
	if at := slices.Index(titlePriority, i.topic()); at >= 0 {
		return len(titlePriority) - at
	}
	return 0
}

// worst returns the index of the most serious item, comparing importance, then level, then priority. Of equally serious
// items it picks the earliest.
func worst(items []Item) (at int) {
	for n := range items {
		if compareSeriousness(items, n, at) > 0 {
			at = n
		}
	}
	return at
}

func compareSeriousness(items []Item, a, b int) int {
	return cmp.Or(cmp.Compare(importanceOf(items, a), importanceOf(items, b)),
		cmp.Compare(items[a].Level, items[b].Level), cmp.Compare(items[a].priority(), items[b].priority()))
}

// bySeriousness returns the indexes of the items, that of the most serious one first.
func bySeriousness(items []Item) (order []int) {
	for at := range items {
		order = append(order, at)
	}
	slices.SortStableFunc(order, func(a, b int) int { return compareSeriousness(items, b, a) })
	return order
}

// titleItems returns the items that a title names: the most serious item, preceded by its cause if the cause is among
// the items. If both items report that a warning has ended, the title names only the cause. At least one item must be
// given.
func titleItems(items []Item) []Item {
	at := worst(items)
	bad, what := items[at], importanceOf(items, at)
	for _, kind := range causes(bad.topic()) {
		for n, cause := range items {
			switch {
			case cause.topic() != kind || importanceOf(items, n) != what:
			case what == relief:
				return []Item{cause}
			default:
				return []Item{cause, bad}
			}
		}
	}
	return []Item{bad}
}

// title returns the worst news and its cause in one line, and how many other events there are.
func title(items []Item) string {
	const forCount = 50 // bytes that are kept free for the number of the others
	all, others := titleItems(items), 0
	for _, i := range items {
		others += i.Count
	}
	others -= len(all)
	limit, more := maxTitle, ""
	if others > 0 {
		limit, more = maxTitle-forCount, fmt.Sprintf(" (and %d more)", others)
	}
	if len(all) == 1 {
		return truncate(all[0].line(), limit) + more
	}
	cause := truncate(all[0].line(), limit/2) + "; "
	return cause + truncate(all[1].line(), limit-len(cause)) + more
}
