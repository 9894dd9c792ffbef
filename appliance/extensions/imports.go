package extensions

import (
	"context"
	"time"

	"github.com/pmsapp/pmsapp/appliance"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/hosts/shares"
	"github.com/pmsapp/pmsapp/appliance/uploads"
	"github.com/pmsapp/pmsapp/appliance/volumes"
	"github.com/pmsapp/pmsapp/appliance/volumes/ledger"
	"github.com/pmsapp/pmsapp/appliance/volumes/lookup"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/nfs"
	"github.com/pmsapp/pmsapp/nfs/restore"
)

// imports is the extension for the data that clients send: disk images for new volumes, and files for shares.
type imports struct{ calls *uploads.Backend }

func newImports(core appliance.Core) imports {
	return imports{uploads.New(uploads.Config{
		State:   core.Cluster.State,
		Propose: core.Requests.Propose,
		Judge:   core.Requests.Judge,
		Creator: core.Volumes,
		Volumes: importVolumes{volumes: core.Volumes, ledger: core.Ledger, ownMirror: core.OwnMirror},
		Shares:  importShares{finder: core.Finder, nfs: core.NFS, ownShare: core.OwnShare},
	})}
}

// Register implements appliance.Extension.
func (i imports) Register(r *subject.Registry, h *appliance.Hooks) {
	r.Add(i.calls)

	h.Status.Volume = append(h.Status.Volume, showImport)
}

func showImport(_ *catalog.State, v catalog.Volume, out *api.Volume) {
	out.Importing = uploads.ImportOf(v)
}

// importVolumes implements uploads.Volumes.
type importVolumes struct {
	volumes   *volumes.Backend
	ledger    *ledger.Ledger
	ownMirror func(ids.Volume) block.Device
}

func (a importVolumes) VolumeNamed(name string) (catalog.Volume, error) {
	return a.volumes.VolumeNamed(name)
}

func (a importVolumes) OwnMirror(v ids.Volume) block.Device { return a.ownMirror(v) }

func (a importVolumes) AdmitUpload(ctx context.Context, v catalog.Volume, bytes int64) error {
	return a.volumes.AdmitUpload(ctx, v, bytes)
}

func (a importVolumes) GuardReserve(v ids.Volume) func(context.Context, int64) error {
	return ledger.GuardReserve(a.ledger.Available, v)
}

func (a importVolumes) SpaceHint(ctx context.Context, v ids.Volume, lacks int64) string {
	return a.ledger.Hint(ctx, v, lacks)
}

// importShares implements uploads.Shares.
type importShares struct {
	finder   lookup.Finder
	nfs      *shares.Server
	ownShare func(ids.Volume) restore.Files
}

func (a importShares) Files(ctx context.Context, v ids.Volume) restore.Files {
	a.finder.AwaitServed(ctx, v)

	return a.ownShare(v)
}

func (a importShares) IsLocked(v ids.Volume, f nfs.Ref) bool {
	return shares.IsLocked(a.finder.Cluster.State(), v, f)
}

func (a importShares) Now() time.Time { return a.nfs.Now() }
