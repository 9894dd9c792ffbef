// Package uploads writes the data that API clients send into new volumes, and into new files of shares.
// docs/adr/imports.md argues why no host sees a part of such a volume or file. The package also has the other calls
// of a share's file browser, which list, rename and delete files.
package uploads

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/block/blockwriter"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/nfs"
	"github.com/pmsapp/pmsapp/nfs/restore"
)

// Config is what a Backend needs of its node.
type Config struct {
	State   func() *catalog.State
	Propose func(context.Context, catalog.Command) error
	Judge   func(context.Context, requests.Plan) error
	Volumes Volumes
	Creator Creator
	Shares  Shares
}

// Creator makes the volumes into which images are imported. Package volumes implements it.
type Creator interface {
	// CreateWithSettings creates a volume that has the properties of base. One that is imported gets no exports yet.
	CreateWithSettings(ctx context.Context, request string, w api.NewVolume, base catalog.Volume) (api.Volume, error)
	// ServedVolumeNamed finds a volume, and waits briefly until it is served.
	ServedVolumeNamed(ctx context.Context, name string) (catalog.Volume, error)
	ExportImported(ctx context.Context, request string, id ids.Volume, w api.NewVolume) (api.Volume, error)
}

// Volumes gives access to the volumes that receive data, and to their space.
type Volumes interface {
	VolumeNamed(name string) (catalog.Volume, error)
	// OwnMirror returns the mirror of a volume if this node leads and serves it, and otherwise nil.
	OwnMirror(ids.Volume) block.Device
	// AdmitUpload returns an error if that many more bytes would leave a pool of the volume without its reserve.
	AdmitUpload(ctx context.Context, v catalog.Volume, bytes int64) error
	// GuardReserve returns a function that does the same for each write, and seldom asks the nodes.
	GuardReserve(ids.Volume) func(ctx context.Context, bytes int64) error
	// SpaceHint says how the pools of a volume get the space for so many more bytes.
	SpaceHint(ctx context.Context, v ids.Volume, lacks int64) string
}

// Shares gives access to the shares that this node serves.
type Shares interface {
	// Files returns a share that is open on this node, or nil.
	Files(context.Context, ids.Volume) restore.Files
	// IsLocked tells whether an NFS client has locked a file of a share.
	IsLocked(ids.Volume, nfs.Ref) bool
	// Now is the clock by which shares date their files.
	Now() time.Time
}

// Backend answers the REST calls that receive data. Its methods are safe for concurrent use.
type Backend struct {
	cfg Config

	mu       sync.Mutex // guards the fields below
	targets  map[ids.Volume]*target
	uploaded []uploadedFile // the newest last
}

// target is a volume or a share that receives data.
type target struct {
	// Writes hold the lock shared, from their check to their completion. A step after which they must not land any
	// more holds it exclusively.
	lock      sync.RWMutex
	takeSpace func(ctx context.Context, bytes int64) error
}

// New makes a Backend.
func New(cfg Config) *Backend { return &Backend{cfg: cfg, targets: map[ids.Volume]*target{}} }

// targetOf returns the target of a volume. Targets of deleted volumes are forgotten.
func (b *Backend) targetOf(id ids.Volume) *target {
	b.mu.Lock()
	defer b.mu.Unlock()

	if t, known := b.targets[id]; known {
		return t
	}

	st := b.cfg.State()
	for other := range b.targets {
		_, isLive := st.Volumes[other]
		_, isTrashed := st.Trash[other]
		if !isLive && !isTrashed {
			delete(b.targets, other)
		}
	}

	b.targets[id] = &target{takeSpace: b.cfg.Volumes.GuardReserve(id)}

	return b.targets[id]
}

// explain turns the error of a volume's I/O into one that tells the client whether to repeat the call.
func explain(v catalog.Volume, err error) error {
	switch {
	case errors.Is(err, block.ErrNoSpace):
		return api.Errorf(api.ErrConflict.For(api.ReasonNoSpace), "repeat the command, which then names the size "+
			"that is needed", "a pool of %s is full", v.Name)
	case errors.Is(err, block.ErrEnded), errors.Is(err, block.ErrHeld), errors.Is(err, catalog.ErrNotServed),
		errors.Is(err, blockwriter.ErrLostWrites):
		return api.Errorf(api.ErrNoLeader.For(api.ReasonNotServed), "pmsapp status shows what it waits for",
			"%s is not served at present", v.Name)
	}

	return err
}

// errPoolFull refuses a write for which the pools of a volume lack so many bytes.
func (b *Backend) errPoolFull(ctx context.Context, v catalog.Volume, lacks int64) error {
	return api.Errorf(api.ErrConflict.For(api.ReasonNoSpace), b.cfg.Volumes.SpaceHint(ctx, v.ID, lacks),
		"a pool of %s has only the space left that is reserved for the writes of hosts and for other copies", v.Name)
}
