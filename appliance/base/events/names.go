package events

import (
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Names has the names by which the headline calls guests and disks. health.Facts implements it.
type Names interface {
	// GuestOf names the owner of a volume, as in "guest 104 (erp)", or returns "".
	GuestOf(ids.Volume) string
	// DiskTitleAt returns what a pool was called at some time, as in "disk sdb" or "pool /srv/pool1".
	DiskTitleAt(node, path string, at time.Time) string
}

// Named is like Decode, and also fills in the names of the event's guest and disks.
func Named(st *catalog.State, entry catalog.Event, names Names) event.Event {
	e := Decode(entry)
	a, node, paths := &e.Args, st.Nodes[e.Node].Name, []string{e.Args.Pool}
	switch e.Kind {
	case event.RemovalDone:
		node, paths = a.Name, append(paths, a.To)
	case event.PoolMove, event.PoolMoveFailed:
		paths = append(paths, a.From, a.To)
	}
	a.Guest, a.Disks = names.GuestOf(e.Volume), map[string]string{}
	for _, path := range paths {
		if title := names.DiskTitleAt(node, path, entry.Time); strings.HasPrefix(path, "/") && title != "pool "+path {
			a.Disks[path] = title
		}
	}
	return e
}

// TextOf is like Text, with the headline's names for disks. The parameter e is the result of Named for the entry. An
// event about a warning is told in the headline's sentence, and its end as good news.
func TextOf(entry catalog.Event, e event.Event) string {
	switch a := e.Args; {
	case a.Summary != "":
		return a.Summary
	case len(a.Disks) > 0 && event.RowOf(e.Kind).Text != nil:
		return e.Text() + countedEvents(a)
	}
	return Text(entry)
}

// TextWithGuest is like TextOf, and begins with the guest that owns the event's volume. An entry of the audit log
// begins with who has made the change instead.
func TextWithGuest(entry catalog.Event, e event.Event) string {
	if e.Args.Guest == "" || e.Args.Summary != "" || e.Kind == event.Command {
		return TextOf(entry, e)
	}
	return e.Args.Guest + ": " + TextOf(entry, e)
}
