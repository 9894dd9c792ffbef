package lookup

import (
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// MayNameVolume refuses a volume name that is invalid. The parameter field names the request's field that contains the
// name, for the error message.
func MayNameVolume(field, name string) error {
	if err := catalog.CheckVolumeName(name); err != nil {
		return api.Errorf(api.ErrInvalid.In(field), "", "%s: %v", field, err)
	}
	return nil
}

// MayNameSnapshot refuses a name that no snapshot can have.
func MayNameSnapshot(name string) error {
	if err := catalog.CheckSnapshotName(name); err != nil {
		return api.Errorf(api.ErrInvalid.In("name"), "", "name: %v", err)
	}
	return requests.CheckNewName(name)
}

// CheckNameFree refuses a name for a volume if another volume has it, or has a name so similar that hosts or CLI
// commands could not distinguish the two. A standby also keeps the names of its primary's volumes free, because a
// promotion needs them. Proxmox would take one whenever it tries to start a guest with a cloud-init disk here.
func CheckNameFree(st *catalog.State, name string, of ids.Volume) error {
	if old, ok := st.VolumeNamed(name); ok && old.ID != of {
		return api.Errorf(api.ErrConflict.For(api.ReasonNameTaken).In("name"), "choose another name",
			"a volume named %s exists", name)
	}
	if st.Pairing.Primary != nil && hasStandbyCopy(st, name) {
		return api.Errorf(api.ErrConflict.In("name"), "choose another name, or run pmsapp standby promote",
			"this site has the standby copy of %s, which gets that name at a promotion", name)
	}
	return st.CheckVolumeNameFree(name, of)
}

// hasStandbyCopy reports whether this site has the copy of a volume that has this name at the primary site.
func hasStandbyCopy(st *catalog.State, name string) bool {
	for _, v := range st.Volumes {
		if v.Standby != nil && v.Hidden == nil && strings.EqualFold(v.Standby.Name, name) {
			return true
		}
	}
	return false
}
