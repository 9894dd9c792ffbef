// Package volumes creates, changes and deletes volumes, their replicas, snapshots and clones, and keeps the trash. The
// files are named after these. neighbours.go says what the package needs of the other subjects.
//
//	lookup      finds nodes, volumes and snapshots by name, and checks new names
//	ledger      knows which free space is promised to work that is under way
//	corruption  records what no replica can read, and how many repairs each pool needs
//	sharetree   gives a clone or a rolled back share the file tree of a snapshot
//	reexport    returns the commands that give a deleted volume its exports again
//	rename      describes what a new name changes for a volume
package volumes

import (
	"log/slog"
	"sync"

	"github.com/pmsapp/pmsapp/appliance/base/clustertime"
	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/settings"
	"github.com/pmsapp/pmsapp/appliance/volumes/corruption"
	"github.com/pmsapp/pmsapp/appliance/volumes/ledger"
	"github.com/pmsapp/pmsapp/appliance/volumes/lookup"
	"github.com/pmsapp/pmsapp/appliance/volumes/sharetree"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// Config has the dependencies of a Backend.
type Config struct {
	lookup.Finder
	Requests   requests.Proposer
	Settings   *settings.Calls
	Corruption *corruption.Tracker
	Ledger     *ledger.Ledger
	Trees      *sharetree.Stager
	Replicas   *replica.Store
	EventLog   *events.Log
	Time       *clustertime.Time
	Log        *slog.Logger

	// Each comment names the package that is behind the interface.
	Node    Node    // appliance
	Admin   Status  // admin
	Storage Storage // storage
	Access  Access  // access/accounts
	Hosts   Hosts   // hosts/homeaddress
	LUNs    LUNs    // admin/luns
	Shares  Shares  // admin/shareadmin
	Files   Files   // admin/filerestore

	Schedules Schedules // schedules
}

// Backend answers the calls about volumes. All its lasting state is in the catalog, and its methods are safe for
// concurrent use.
type Backend struct {
	Config
	replacing sync.Map // the names of the clones that are being replaced
}
