package setup

import (
	"time"

	"github.com/pmsapp/pmsapp/appliance/settings"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// firstCommands returns the commands that this plan adds to the initial catalog of a new cluster.
func (p Plan) firstCommands(now time.Time) []catalog.Body {
	if !p.Snapshots {
		return nil
	}

	return FirstSchedule(p.Zone, now)
}

// FirstSchedule returns the commands that give a new cluster its schedule of snapshots.
func FirstSchedule(zone string, now time.Time) []catalog.Body {
	x := settings.FirstSchedule(zone)
	if x.Times.Check() != nil { // a browser may name a zone that this program does not know
		x.Times.Zone = ""
	}
	x.ID, x.Done = ids.New(), now.UTC()
	return []catalog.Body{catalog.PutSchedule{Schedule: x}}
}
