package luns

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/hosts/reservations"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file tells an admin who changes the access to a volume that its SCSI reservation stays as it is.

// ReservedBy returns the names of the volumes whose reservation an added host holds.
func (b *Backend) ReservedBy(host string) []string {
	st := b.Cluster.State()

	return reservations.HeldBy(st, st.Hosts[host].IQNs)
}

// ExcludesHolder tells whether an export's list of initiators lacks a holder of the volume's reservation.
func (b *Backend) ExcludesHolder(lun api.LUN) bool {
	v, err := b.VolumeNamed(lun.Volume)
	if err != nil || len(lun.Initiators) == 0 {
		return false
	}

	return slices.ContainsFunc(reservations.Holders(b.Cluster.State(), v.ID), func(holder string) bool {
		return !slices.ContainsFunc(lun.Initiators, func(name string) bool { return strings.EqualFold(name, holder) })
	})
}

// CountingSessions returns those sessions of a volume that count as paths under its reservation.
func (b *Backend) CountingSessions(st *catalog.State, v ids.Volume, sessions []api.Session) []api.Session {
	return reservations.Counting(st, v, sessions)
}

// reservationHint says, for a new map, that the volume is reserved. It is empty if it is not.
func reservationHint(st *catalog.State, v catalog.Volume, m catalog.Mapping) string {
	r := reservations.Show(st, v.ID)
	if r == nil || len(r.Holders) == 0 {
		return ""
	}

	return fmt.Sprintf("%s has a SCSI reservation of %s (%s), which may refuse %s.", v.Name,
		humanize.Names(r.Holders), r.Type, m.Host)
}
