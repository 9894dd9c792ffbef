package monitor

import (
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"

	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestShownEvent: programs get the subject, the arguments and the remedy of an event. The remedy names the volume as it
// is named now.
func TestShownEvent(t *testing.T) {
	st, v, n := catalog.Empty(), ids.NewVolume(), ids.NewNode()
	st.Upgraded = catalog.Version
	st.Volumes[v], st.Nodes[n] = catalog.Volume{ID: v, Name: "new"}, catalog.Node{Name: "a", Version: catalog.Version}
	e := event.Event{Kind: event.ResyncFailed, Volume: v, Node: n, Args: event.Args{Volume: "old", Error: "no"}}
	got := eventForAPI(st, events.Entry(e, time.Now()), health.Facts{})
	if got.Subject != (api.Subject{Type: "volume", Name: "new", Node: "a"}) || got.Level != "warning" ||
		string(*got.Arguments) != `{"volume":"old","error":"no"}` || got.Remedy.Path != "/v1/volumes/new/resync" {
		t.Errorf("%+v", got)
	}
	old := eventForAPI(st, catalog.Event{Kind: "of-another-release", Text: "as it is"}, health.Facts{})
	if old != (api.Event{Kind: "of-another-release", Level: "info", Text: "as it is",
		Subject: api.Subject{Type: "cluster"}}) {
		t.Errorf("%+v", old)
	}
}

// TestNamesInEvents: the summary of an event has the headline's names, and its text still has the path.
func TestNamesInEvents(t *testing.T) {
	const path = "/dev/disk/by-id/ata-1"
	st, v, n := catalog.Empty(), ids.NewVolume(), ids.NewNode()
	st.Upgraded = catalog.Version
	st.Volumes[v], st.Nodes[n] = catalog.Volume{ID: v, Name: "vm1"}, catalog.Node{Name: "a", Version: catalog.Version}
	names := health.Facts{Volumes: []health.Volume{{ID: v, Owner: "guest 101 (web)"}}, Nodes: []health.Node{{ID: n,
		Name: "a", Pools: []health.Pool{{Node: n, Path: path}},
		Machine: &health.Machine{Disks: []health.Disk{{Name: "sdb", Pools: []string{path}}}}}}}
	e := event.Event{Kind: event.DiskError, Volume: v, Node: n, Args: event.Args{Volume: "vm1", Node: "a", Pool: path}}
	got := eventForAPI(st, events.Entry(e, time.Now()), names)
	const rest = " on node a has failed, and volume vm1 has a replica there"
	a := event.Decode(string(*got.Arguments))
	if got.Text != "the disk of pool "+path+rest || a.Summary != "guest 101 (web): disk sdb"+rest || a.Pool != path ||
		a.Guest != "guest 101 (web)" {
		t.Errorf("%s; %s", got.Text, *got.Arguments)
	}
	ended := catalog.Event{Kind: "warning-over", Text: "node a is offline", Args: `{"summary":"node a is back"}`}
	if got = eventForAPI(st, ended, names); got.Text != ended.Text || string(*got.Arguments) != ended.Args {
		t.Errorf("%s; %s", got.Text, *got.Arguments)
	}
}
