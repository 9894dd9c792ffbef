package schedules

import (
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health/backupstatus"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// withBackupTo sets the repositories of a schedule from an API call. The parameter only is the call's field backup_to,
// and the parameter names is its field destinations. If the call has neither field, nothing changes.
func withBackupTo(st *catalog.State, x *catalog.Schedule, only string, names ...string) error {
	field := "destinations"
	switch {
	case names != nil && only != "":
		return api.Errorf(api.ErrInvalid.In(field), "leave out backup_to", "the call has backup_to and destinations")
	case names != nil && len(names) == 0:
		return api.Errorf(api.ErrInvalid.In(field), `"backup_to":"none" ends the backups`, "destinations is empty")
	case only == api.NoRepository:
		x.SetRepositories()
		return nil
	case only != "":
		field, names = "backup_to", []string{only}
	case names == nil:
		return nil
	}
	var all []ids.ID
	for _, name := range names {
		r, err := st.RepositoryNamed(name)
		if err == nil && !x.SendsTo(r.ID) {
			err = r.MayWrite()
		}
		if err != nil {
			return fault.In(field, err)
		}
		all = append(all, r.ID)
	}
	x.SetRepositories(all...)
	return nil
}

// destinationsOf describes the destinations of a schedule as the API has them.
func destinationsOf(st *catalog.State, x catalog.Schedule, now time.Time) (out []api.Destination) {
	for _, d := range backupstatus.Destinations(st, x, now) {
		state := api.DestinationOK
		switch {
		case d.Fails:
			state = api.DestinationFailing
		case d.IsOverdue:
			state = api.DestinationOverdue
		case d.LastRun.IsZero():
			state = api.DestinationNew
		}
		out = append(out, api.Destination{Repositories: d.Repositories, Removable: d.Removable, State: state,
			LastRun: d.LastRun})
	}
	return out
}
