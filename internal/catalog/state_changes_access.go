package catalog

import "github.com/pmsapp/pmsapp/internal/ids"

// AccessChanges returns two states without the exports, maps, shares and snapshots of the volumes whose access is the
// same in both. So comparing the access of the results costs only as much as the change has touched.
func AccessChanges(before, after *State) (was, is *State) {
	// The rules of any volume may refer to these.
	if !hasSameBytes(&before.Hosts, &after.Hosts) || !hasSameBytes(&before.AddressGroups, &after.AddressGroups) {
		return before, after
	}

	changed := map[ids.Volume]bool{}
	addChanged(changed, before.Volumes, after.Volumes)
	addChanged(changed, before.Exports, after.Exports)
	addChanged(changed, before.Maps, after.Maps)
	addChanged(changed, before.Shares, after.Shares)
	addChanged(changed, before.Snapshots, after.Snapshots)

	return before.withAccessOf(changed), after.withAccessOf(changed)
}

// addChanged adds the volumes whose entries in two maps may differ.
func addChanged[T any](changed map[ids.Volume]bool, before, after map[ids.Volume]T) {
	if hasSameBytes(&before, &after) {
		return
	}

	for id, is := range after {
		was, existed := before[id]
		if !existed || !hasSameBytes(&was, &is) {
			changed[id] = true
		}
	}

	for id := range before {
		if _, stays := after[id]; !stays {
			changed[id] = true
		}
	}
}

func (s *State) withAccessOf(volumes map[ids.Volume]bool) *State {
	c := s.clone()
	c.Exports, c.Maps = entriesOf(volumes, s.Exports), entriesOf(volumes, s.Maps)
	c.Shares, c.Snapshots = entriesOf(volumes, s.Shares), entriesOf(volumes, s.Snapshots)

	return c
}

func entriesOf[T any](volumes map[ids.Volume]bool, all map[ids.Volume]T) map[ids.Volume]T {
	some := map[ids.Volume]T{}
	for id := range volumes {
		if entry, exists := all[id]; exists {
			some[id] = entry
		}
	}

	return some
}
