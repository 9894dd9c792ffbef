package standby

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"io"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/site"
	"github.com/pmsapp/pmsapp/appliance/volumes/sharetree"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/input"
	"github.com/pmsapp/pmsapp/internal/schedule"
	"github.com/pmsapp/pmsapp/replication/snapshot"
)

// Node is what a Manager needs of the leader. Its methods are safe for concurrent use.
type Node interface {
	// Snapshot makes snapshots of volumes at one instant. A *controller.VolumesError names volumes that prevent that.
	Snapshot(ctx context.Context, volumes []ids.Volume, template catalog.TakeSnapshot) error
	OpenSnapshot(ctx context.Context, x catalog.Snapshot) (Snapshot, error)
	// EstimateRollback and RollBackInPlace are CheckRollbackInPlace and RollBackInPlace of the controller.
	EstimateRollback(ctx context.Context, x catalog.Snapshot, discarded []catalog.Snapshot, verify bool) (
		[]snapshot.MemberSpace, error)
	RollBackInPlace(ctx context.Context, x catalog.Snapshot) error
	// Device returns the mirror of a plain volume, once nothing else on this node writes to it.
	Device(ctx context.Context, v ids.Volume) (block.Device, error)
	// CreateVolume creates a standby volume. Of v it uses ID, Name, Logical, Source and Standby. The parameter on
	// may name the nodes for the replicas of a volume without a source.
	CreateVolume(ctx context.Context, v catalog.Volume, size int64, on []ids.Node) error
	GrowVolume(ctx context.Context, v ids.Volume, size int64) error
	PurgeVolume(ctx context.Context, v ids.Volume) error
	Pools(ctx context.Context) []Pool
	// SpaceHint says how the fullest of some pools gets so many more bytes.
	SpaceHint(ctx context.Context, places []catalog.Place, lacks int64) string
	// Used returns about how many bytes of data a volume has, or its size if that is not known yet.
	Used(v catalog.Volume) (bytes int64, isKnown bool)
	// SnapshotBytes returns about how many bytes were overwritten between a snapshot and the next; 0 if unknown.
	SnapshotBytes(x catalog.Snapshot) int64
	// Pace waits until a background copy may read so many bytes.
	Pace(ctx context.Context, bytes int64) error
	// InUse names the hosts and shares that use some of the volumes now.
	InUse(ctx context.Context, volumes []catalog.Volume) ([]string, error)
	// WithoutHosts ends all I/O of hosts with the volumes, and keeps them out until what commit has done is in effect.
	WithoutHosts(ctx context.Context, volumes []catalog.Volume, commit func([]catalog.ServedVolume) error) error
	// WaitingHosts returns what WaitingHosts.Recent returns on all nodes.
	WaitingHosts(ctx context.Context) []string
	// WaitingClients does the same for NFS clients, whose file handles a promotion can make stale.
	WaitingClients(ctx context.Context) []string
	// IsSiteRunning reports whether another storage node has had a leader since its own start.
	IsSiteRunning(ctx context.Context) bool
	// RestoreSite adds the schedules and the settings of a site whose volumes exist.
	RestoreSite(ctx context.Context, request string, s site.Site) (site.Outcome, error)
	// Token makes a token for this cluster's API.
	Token(secret [32]byte) (string, error)
}

// Snapshot reads a snapshot, as *snapshot.Device does.
type Snapshot interface {
	ReadAt(ctx context.Context, b []byte, off int64) error
	ReadAvailable(ctx context.Context, b []byte, off int64) (unreadable []block.Extent, err error)
	Data(ctx context.Context, off, end int64, fn func(block.Extent) error) error
	Diff(ctx context.Context, base ids.ID, off, end int64, fn func(block.Extent) error) error
	ExactDiff(ctx context.Context, base ids.ID, off, end int64, fn func(block.Extent) error) error
	Rollback(ctx context.Context, live block.Device, o snapshot.RollbackOptions) error
	Close()
}

// Pool is the space of a pool that works, in bytes.
type Pool struct {
	catalog.Place
	Size, Free int64
	Claimed    int64 // the part of Free that other work will take (package ledger)
}

// Line makes the calls to the other site, as *api.SiteClient does.
type Line interface {
	Claim(ctx context.Context, c api.InvitationClaim) (api.InvitationTerms, error)
	Cut(ctx context.Context, r api.CutRequest) (api.Cut, error)
	Changes(ctx context.Context, r api.ChangesRequest) (io.ReadCloser, error)
	Report(ctx context.Context, r api.SiteReport) (api.SiteAnswer, error)
	Close()
}

// Config has what a Manager needs of its node.
type Config struct {
	Requests requests.Proposer
	Node     Node
	Ledger   Ledger
	Trees    *sharetree.Stager
	Dial     func(addresses []string, token string) (Line, error)
	Caller   func(context.Context) api.Caller // api.CallerOf
	// ExportLUN is the number of a volume at its own target.
	ExportLUN uint16
	// Date returns the time by which Node.Snapshot dates cuts and recovery points, and Trust how far it can be trusted.
	Date  func() time.Time
	Trust func() schedule.Trust
	Event func(event.Event)
	Log   *slog.Logger
}

// Manager plays the role of this site in a pair. Its API calls and its loop run on the leader. The loop alone writes to
// standby volumes, and does one thing after the other, so a promotion never overlaps with a run.
type Manager struct {
	cfg     Config
	workers int // how many volumes are copied at a time
	// quickBytes is how many bytes may differ in a volume that counts as unchanged.
	quickBytes int64
	treeLimits treeSize // how large one file tree may be when it is packed, and all of them in the catalog

	// These channels are semaphores.
	changing chan struct{} // an admin's call changes the role of this site
	cutting  chan struct{} // a cut is being made
	streams  chan struct{} // changes are being sent

	wake        chan struct{}
	peerCommits *rate.Limiter // bounds the catalog commands that the standby can cause

	space spaceBudget

	lastCut cutAttempt // the holder of cutting uses it
	loop    loopState  // only the goroutine of the loop uses it
	polls   pollState  // only the goroutine of the polls uses it

	mu        sync.Mutex // guards the fields below
	endStep   context.CancelFunc
	observed  observations
	checks    peerChecks
	preflight *preflight
	treeSizes map[ids.Volume]treeSize // of the shares of the saved cut, by their standby volumes
}

const (
	copyWorkers = 4
	maxStreams  = 16 // more than copyWorkers, because the streams of a broken line end only after minutes
)

// New makes a Manager. The node has to run its Loops.
func New(cfg Config) *Manager {
	one := func() chan struct{} { return make(chan struct{}, 1) }
	return &Manager{cfg: cfg, space: spaceBudget{ledger: cfg.Ledger},
		workers: copyWorkers, quickBytes: quickRollback, changing: one(), cutting: one(),
		treeLimits: defaultTreeLimits, treeSizes: map[ids.Volume]treeSize{},
		wake: one(), streams: make(chan struct{}, maxStreams), peerCommits: rate.NewLimiter(1, 30)}
}

func (m *Manager) state() *catalog.State { return m.cfg.Requests.Cluster.State() }

// propose commits a command that may be repeated.
func (m *Manager) propose(ctx context.Context, b catalog.Body) error {
	_, _, err := calls.Propose(ctx, m.cfg.Requests.Cluster, catalog.Command{Body: b}, nil)
	return err
}

// change commits the commands of an admin's call, and lets the loop begin again with the new state.
func (m *Manager) change(ctx context.Context, request string, commands ...catalog.Body) error {
	defer m.restartStep()
	return m.cfg.Requests.Commit(ctx, request, commands...)
}

// beginChange waits for other calls that change the role of this site. The caller calls end.
func (m *Manager) beginChange(ctx context.Context) (end func(), err error) {
	return acquire(ctx, m.changing)
}

func acquire(ctx context.Context, semaphore chan struct{}) (release func(), err error) {
	select {
	case semaphore <- struct{}{}:
		return func() { <-semaphore }, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// secret derives the secret of a token, so that a repeated call makes the same one.
func (m *Manager) secret(of string) [32]byte {
	mac := hmac.New(sha256.New, m.cfg.Requests.Cluster.Secret("tokens of a pair of sites"))
	mac.Write([]byte(of))
	return [32]byte(mac.Sum(nil))
}

func digestOf(token string) []byte {
	sum := sha256.Sum256([]byte(token))
	return sum[:]
}

// ownName returns what the other site calls this one.
func ownName(st *catalog.State) string { return cmp.Or(st.ClusterName, st.Cluster.String()[:8]) }

// ownAddresses returns the addresses that an admin has named, or else those of the API of the storage nodes.
func ownAddresses(st *catalog.State, named []string) ([]string, error) {
	if len(named) == 0 {
		for _, n := range st.NodesByName() {
			if !n.Witness {
				named = append(named, n.API)
			}
		}
	}
	return parseAddresses(named)
}

// parseAddresses returns the API addresses of a site, each as HOST:PORT.
func parseAddresses(texts []string) ([]string, error) {
	if len(texts) == 0 || len(texts) > catalog.MaxSiteAddresses {
		return nil, api.Errorf(api.ErrInvalid.In("addresses"), "", "a site has 1 to %d addresses",
			catalog.MaxSiteAddresses)
	}

	var all []string
	for _, text := range texts {
		address, err := input.HostPort(text)
		if err != nil {
			return nil, api.Errorf(api.ErrInvalid.In("addresses"), "", "%v", err)
		}

		all = append(all, address)
	}

	return all, nil
}

// errLine is returned if a call to the other site has failed, or its answer has broken off.
var errLine = fault.New(fault.Conflict, "the call to the other site has failed",
	"check the VPN, that port 7443 of each node there can be reached, and pmsapp standby show there")

// lineError hides the kind of the other site's error, which callers would take for one of this site.
func lineError(err error) error {
	if err == nil {
		return nil
	}
	text := err.Error()
	if refusal := new(api.Error); errors.As(err, &refusal) {
		if text = refusal.Message; refusal.Is(api.ErrToken) {
			return fault.Because(errLine,
				"the other site does not accept this site's token any more: it has ended the "+
					"pair, has made a new invitation, or is another cluster")
		}
	}
	return fault.Because(errLine, "the call to the other site has failed: %s", site.PlainText(text, 300))
}
