package reservations

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/reservation"
)

// typeNames has the values of api.Reservation.Type for persistent reservations. They never change.
var typeNames = map[reservation.Type]string{
	reservation.WriteExclusive:               "write exclusive",
	reservation.ExclusiveAccess:              "exclusive access",
	reservation.WriteExclusiveRegistrants:    "write exclusive, registrants only",
	reservation.ExclusiveAccessRegistrants:   "exclusive access, registrants only",
	reservation.WriteExclusiveAllRegistrants: "write exclusive, all registrants",
	reservation.ExclusiveAccessAll:           "exclusive access, all registrants",
}

// Show describes the reservation and the registrations of a volume. It returns nil if there are none.
func Show(st *catalog.State, v ids.Volume) *api.Reservation {
	reserved := st.Reservations[v]
	if len(reserved.Registered) == 0 && reserved.Exclusive.IsZero() {
		return nil
	}

	out := &api.Reservation{Type: typeNames[reserved.Type]}
	if !reserved.Exclusive.IsZero() {
		out.Type = api.ReservationSCSI2
	}

	for _, initiator := range Holders(st, v) {
		out.Holders = append(out.Holders, cmp.Or(st.HostOf(initiator), initiator))
	}
	slices.Sort(out.Holders)
	out.Holders = slices.Compact(out.Holders)

	for _, r := range reserved.Registered {
		initiator, _ := r.Split()
		key := fmt.Sprintf("%#x", r.Key)

		i := slices.IndexFunc(out.Registered, func(o api.Registration) bool {
			return o.Initiator == initiator && o.Key == key
		})
		if i < 0 {
			i = len(out.Registered)
			out.Registered = append(out.Registered,
				api.Registration{Initiator: initiator, Host: st.HostOf(initiator), Key: key})
		}

		paths := append(out.Registered[i].Paths, pathName(st, r.Port))
		slices.Sort(paths)
		out.Registered[i].Paths = slices.Compact(paths)
	}

	return out
}

// Holders returns the iSCSI names of the initiators that hold the reservation of a volume, one for each nexus.
func Holders(st *catalog.State, v ids.Volume) (initiators []string) {
	reserved := st.Reservations[v]
	if !reserved.Exclusive.IsZero() {
		initiator, _ := reserved.Exclusive.Split()
		return []string{initiator}
	}

	for _, r := range reserved.Registered {
		if reserved.Holds(r.Nexus) {
			initiator, _ := r.Split()
			initiators = append(initiators, initiator)
		}
	}

	return initiators
}

// HeldBy returns the sorted names of the volumes whose reservation one of the initiators holds.
func HeldBy(st *catalog.State, initiators []string) (volumes []string) {
	isListed := func(holder string) bool { return slices.Contains(initiators, holder) }

	for v := range st.Reservations {
		if slices.ContainsFunc(Holders(st, v), isListed) {
			volumes = append(volumes, st.Volumes[v].Name)
		}
	}
	slices.Sort(volumes)

	return volumes
}

// pathName returns an entry of api.Registration.Paths.
func pathName(st *catalog.State, group uint16) string {
	if group == targets.VirtualGroup {
		return "virtual address"
	}

	for _, n := range st.Nodes {
		if n.Group == group {
			return n.Name
		}
	}

	return "removed node"
}
