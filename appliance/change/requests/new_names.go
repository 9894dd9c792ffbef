package requests

import "github.com/pmsapp/pmsapp/appliance/api"

// CheckNewName refuses "." and "..", which browsers and other HTTP clients remove from the path of a call. The catalog
// allows them for snapshots, schedules and repositories, because it may have such names already. The rules for all
// other names exclude them.
func CheckNewName(name string) error {
	if name == "." || name == ".." {
		return api.Errorf(api.ErrInvalid.In("name"), "choose another name", "name: %q cannot be a part of a URL", name)
	}

	return nil
}
