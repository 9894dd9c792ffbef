// Package recovery carries out the calls of last resort, after replicas or the catalog were lost: it forces a volume to
// continue with a chosen replica, adopts volumes that a restored catalog does not know, and withdraws the exports of a
// volume that cannot be served. It also lists and deletes leftover replicas.
package recovery

import (
	"context"
	"log/slog"

	"github.com/pmsapp/pmsapp/appliance/admin/luns"
	"github.com/pmsapp/pmsapp/appliance/admin/shareadmin"
	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/storage"
	"github.com/pmsapp/pmsapp/appliance/volumes"
	"github.com/pmsapp/pmsapp/appliance/volumes/lookup"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// Backend answers the REST calls that force, adopt and withdraw volumes. Its methods are safe for concurrent use.
type Backend struct {
	lookup.Finder
	Requests   requests.Proposer
	EventLog   *events.Log
	LUNs       *luns.Backend
	ShareAdmin *shareadmin.Backend
	Volumes    *volumes.Backend
	Storage    *storage.Manager
	Log        *slog.Logger

	MetadataDirs func() []*replica.MetadataDir // of this node's pools
	// CatchUp waits until this node's catalog has all that was committed before the call.
	CatchUp func(context.Context) error
}
