package shareadmin

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/rangelock"
	"github.com/pmsapp/pmsapp/nfs/share"
)

// LockWarnings returns a warning for each share in which hosts are shut out by their own former locks. served returns a
// share that is open on this node, or nil.
func LockWarnings(st *catalog.State, served func(ids.Volume) *share.Share) (all []warning.Warning) {
	for v := range st.VisibleVolumes() {
		s := served(v.ID)
		if s == nil {
			continue
		}

		var clients []string
		for _, host := range s.ShutOutHosts() {
			clients = append(clients, host.Addr.String())
		}

		if len(clients) > 0 {
			slices.Sort(clients)
			shutOut := warning.ShutOutClients{Clients: slices.Compact(clients)}
			all = append(all, warning.FormerLocks.About(warning.Volume(v.Name), shutOut))
		}
	}

	return all
}

func isFormer(l share.HeldLock) bool { return l.IsFormer }

// formerLocksOf is locksOf for the locks that seem to be from before a restart of their hosts.
func formerLocksOf(held []share.HeldLock, clients []string) ([]rangelock.Owner, []share.HeldLock, error) {
	former := slices.DeleteFunc(slices.Clone(held), func(l share.HeldLock) bool { return !l.IsFormer })

	for _, client := range clients {
		if !slices.ContainsFunc(former, func(l share.HeldLock) bool { return isClient(l.Owner, client) }) {
			return nil, nil, api.Errorf(api.ErrNotFound.In("clients"), "let the host try to lock its files again",
				"client: no lock of %q is known to be from before a restart", client)
		}
	}

	return locksOf(former, clients)
}
