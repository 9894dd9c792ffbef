package cli

import (
	"cmp"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// showReservation prints who holds the SCSI reservation of a volume, and who has registered a key on which paths.
func showReservation(line func(key, format string, a ...any), r *api.Reservation) {
	if r == nil {
		return
	}

	if r.Type == "" {
		line("reserved", "no")
	} else {
		line("reserved", "by %s (%s)", and(r.Holders), r.Type)
	}

	for _, x := range r.Registered {
		host := cmp.Or(x.Host, x.Initiator)
		line("registered", "%s with the key %s, at: %s", host, x.Key, strings.Join(x.Paths, ", "))
	}
}
