package setup

import (
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// firstCommands returns the commands with which the catalog of a new cluster begins, beside those of every cluster.
func (p Plan) firstCommands(now time.Time) []catalog.Body {
	if !p.Snapshots {
		return nil
	}
	times := schedule.Times{Every: 3600, Zone: p.Zone}
	if times.Check() != nil { // a browser may name a zone that this program does not know
		times.Zone = ""
	}
	return []catalog.Body{catalog.PutSchedule{Schedule: catalog.Schedule{ID: ids.New(), Name: "hourly",
		Volumes: []string{"*"}, Times: times, Keep: schedule.Keep{Hourly: 24, Daily: 7}, Done: now.UTC()}}}
}
