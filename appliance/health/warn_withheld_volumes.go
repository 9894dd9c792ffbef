package health

import "github.com/pmsapp/pmsapp/appliance/health/warning"

// volumesWithheld finds the restored volumes that wait for the confirmation that their former cluster is off.
func volumesWithheld(f Facts) (out []warning.Warning) {
	for _, shown := range f.Volumes {
		v := f.State.Volumes[shown.ID]
		if v.Withheld == nil {
			continue
		}

		var args warning.Withholding
		for _, r := range f.State.RepositoriesByName() {
			if r.Unique == v.Withheld.Repository {
				args.Repository = r.Name
			}
		}

		out = append(out, warning.VolumeWithheld.About(warning.Volume(v.Name), args))
	}

	return out
}
