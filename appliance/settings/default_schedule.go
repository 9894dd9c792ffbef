package settings

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// FirstSchedule returns the settings of the schedule that the set-up gives a new cluster.
func FirstSchedule(zone string) catalog.Schedule {
	return catalog.Schedule{Name: "hourly", Volumes: []string{"*"}, Times: schedule.Times{Every: 3600, Zone: zone},
		Keep: schedule.Keep{Hourly: 24, Daily: 7}}
}

// IsFirstSchedule tells whether a schedule has the settings of FirstSchedule, in any time zone.
func IsFirstSchedule(x catalog.Schedule) bool {
	first := FirstSchedule(x.Times.Zone)
	return x.Name == first.Name && slices.Equal(x.Volumes, first.Volumes) && x.Times == first.Times &&
		x.Keep == first.Keep && x.BackupTo.IsZero() && x.LockDays == 0
}
