package notify

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// withReturns adds to a title the nodes that are back. Whoever was told that a node is offline waits for that news,
// and would miss it in a message about something else. The title keeps the worst news first.
func withReturns(title string, items []Item, present []warning.Warning) string {
	var back []string
	for at, i := range items {
		if hasReturned(items, at, present) && !slices.Contains(titleItems(items), i) && !slices.Contains(back, i.Node) {
			back = append(back, i.Node)
		}
	}

	if len(back) == 0 {
		return title
	}

	news := truncate("; online again: "+humanize.Names(back), maxTitle/2)

	return truncate(title, maxTitle-len(news)) + news
}

// hasReturned tells whether the item at an index is the end of a node's absence, and the node has not left again.
func hasReturned(items []Item, at int, present []warning.Warning) bool {
	node := items[at].Node
	isAboutNode := func(i Item) bool { return i.Node == node && i.Warning == string(warning.NodeOffline.Kind) }
	isAbsence := func(w warning.Warning) bool { return w.Kind == warning.NodeOffline.Kind && w.Subject.Name == node }

	return node != "" && items[at].Kind == over && isAboutNode(items[at]) &&
		!slices.ContainsFunc(items[at+1:], isAboutNode) && !slices.ContainsFunc(present, isAbsence)
}
