package repository

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kopia/kopia/repo"
	"github.com/kopia/kopia/repo/blob"
	"github.com/kopia/kopia/repo/format"
	"github.com/kopia/kopia/repo/manifest"
)

// Repository is an open repository. It is safe for concurrent use, but only one call that writes may run at a time.
type Repository struct {
	kopia      repo.DirectRepository
	store      *store
	passphrase string
	cacheDir   string
	temporary  bool         // Close removes cacheDir
	earliest   atomic.Int64 // while it is not 0, kopia's clock shows at least this time, in Unix nanoseconds
	lists      memo[list]
	pieces     memo[[]byte]
	zeroIDs    sync.Map  // the content.ID of so many zeros, by their number as int64
	buffers    sync.Pool // of *[maxPiece]byte

	packs atomic.Pointer[packListing] // the last listing, or nil
	lacks atomic.Bool

	hasAllPacks bool // salvage has added the packs that the index does not name
	spare       spare
	past        *pastView // nil unless a bucket is shown as it was
}

// register tells kopia about the store. kopia opens a repository only by a file of configuration, which would have the
// keys. Ours only names this type, and the store comes with the context.
var register = sync.OnceFunc(func() {
	find := func(ctx context.Context, _ *struct{}, _ bool) (blob.Storage, error) {
		return ctx.Value(storeKey{}).(*store), nil
	}
	blob.AddSupportedStorage(storeType, struct{}{}, find)
})

const kopiaConfig = `{"storage":{"type":"` + storeType + `","config":{}},"hostname":"pmsapp","username":"pmsapp"}`

// Create makes a repository in an empty place, and opens it. Otherwise it returns ErrExists or ErrNotEmpty. It makes
// the last directory of the path if that is missing.
func Create(ctx context.Context, c Config, h Hooks) (*Repository, error) {
	p, err := newPlace(c)
	if err != nil {
		return nil, err
	}
	s := newStore(p, c, h)
	s.reserves = true
	r, err := openIn(ctx, s, c, true)
	if _, isFolder := p.(*folder); isFolder && err == nil {
		_ = s.keepReserve(ctx, p.put) // Otherwise the first backup stores it, or reports why it cannot.
	}
	return r, err
}

// Open opens a repository. An empty place is ErrNotThere.
func Open(ctx context.Context, c Config, h Hooks) (*Repository, error) {
	p, err := newPlace(c)
	if err != nil {
		return nil, err
	}
	c.ReadOnly = c.ReadOnly || c.ID == ""
	s := newStore(p, c, h)
	s.reserves = true
	r, err := openIn(ctx, s, c, false)
	if err == nil && c.Try {
		if err = s.tryAgain(ctx); err != nil {
			_ = r.Close()
			return nil, err
		}
	}
	return r, err
}

func newStore(p place, c Config, h Hooks) *store {
	return &store{place: p, hooks: h, readOnly: c.ReadOnly || !c.AsOf.IsZero(), patience: c.Patience, now: time.Now,
		timeout: cmp.Or(max(c.Timeout, 0), 2*time.Minute), uplink: newUplink(c.Limit),
		downlink: &pacer{limit: c.DownloadLimit}}
}

func openIn(ctx context.Context, s *store, c Config, create bool) (*Repository, error) {
	r := &Repository{store: s, passphrase: c.Passphrase, cacheDir: c.Cache}
	err := operate(ctx, func(ctx context.Context) (err error) {
		if create {
			if err := s.create(ctx, c.Passphrase); err != nil {
				return err
			}
		}
		if err := r.chooseKeys(ctx); err != nil {
			return err
		}
		if s.id, err = s.uniqueID(ctx); err != nil {
			return err
		}
		if c.ID != "" && c.ID != s.id && !create {
			return ErrNotThere.because("another repository is in its place")
		}
		// The view of the past must not see copies of objects that somebody has overwritten since.
		if r.temporary = c.Cache == "" || !c.AsOf.IsZero(); r.temporary {
			r.cacheDir, err = os.MkdirTemp("", "pmsapp-cache-")
		} else {
			err = os.MkdirAll(r.cacheDir, 0o700)
		}
		if err != nil {
			return fmt.Errorf("making the cache for backups: %w", err)
		}
		s.cache = newCache(r.cacheDir, s.id)
		if err := r.begin(ctx); err != nil || r.past == nil {
			return err
		}
		return r.readPastManifests(ctx)
	})
	if err != nil {
		_ = r.Close()
		return nil, err
	}
	r.store.opened.Store(true)
	return r, nil
}

func (s *store) create(ctx context.Context, passphrase string) error {
	if passphrase == "" {
		return &Failure{Problem: ErrPassphrase, Text: "a repository needs a passphrase"}
	}
	if _, err := s.uniqueID(ctx); !errors.Is(err, ErrNotThere) {
		return cmp.Or[error](err, ErrExists)
	}
	if s.readOnly {
		return ErrReadOnly
	}
	if err := s.do(ctx, s.place.prepare); err != nil {
		return err
	}
	if err := s.try(ctx); err != nil {
		return err
	}
	if _, err := s.GetMetadata(ctx, format.KopiaBlobCfgBlobID); err == nil { // from an interrupted creation
		if err := s.DeleteBlob(ctx, format.KopiaBlobCfgBlobID); err != nil {
			return err
		}
	}
	return repo.Initialize(ctx, s, &repo.NewRepositoryOptions{
		FormatBlockKeyDerivationAlgorithm: keyDerivation,
		BlockFormat: format.ContentFormat{Hash: "BLAKE3-256-128", EnablePasswordChange: true,
			MutableParameters: format.MutableParameters{Version: format.FormatVersion3}}}, passphrase)
}

// begin has kopia read the index and the manifests. If these are damaged, only a reader goes on: a cleaning would take
// the pieces for garbage that they do not name.
func (r *Repository) begin(ctx context.Context) error {
	err := r.connect(ctx)
	if err == nil {
		err = r.chooseLists(ctx)
	}
	if err == nil {
		_, err = r.find(ctx, map[string]string{manifest.TypeLabelKey: tokenType})
	}
	var found strays
	if err == nil && r.store.readOnly && r.past == nil { // the past has all indexes that were ever written
		found, err = r.strayManifests(ctx)
	}
	switch {
	case len(found) > 0:
	case !errors.Is(err, ErrDamaged):
		return err
	case !r.store.readOnly:
		return ErrBadIndex.because(err.Error())
	}
	return r.damaged(ctx, r.salvage(ctx, len(found) > 0))
}

// connect has kopia open the store, without a cache of its own.
func (r *Repository) connect(ctx context.Context) error {
	register()
	config := filepath.Join(r.cacheDir, r.store.id[:16]+".config")
	if b, _ := os.ReadFile(config); string(b) != kopiaConfig {
		if err := replaceFile(config, []byte(kopiaConfig)); err != nil {
			return fmt.Errorf("writing into the cache for backups: %w", err)
		}
	}
	k, err := repo.Open(context.WithValue(ctx, storeKey{}, r.store), config, r.passphrase, &repo.Options{
		TimeNowFunc: r.kopiaTime, DisableRepositoryLog: true, DoNotWaitForUpgrade: true, OnFatalError: func(error) {}})
	if errors.Is(err, repo.ErrInvalidPassword) {
		return wrongPassphrase(r.passphrase)
	}
	if err != nil {
		return r.damaged(ctx, err)
	}
	r.kopia = k.(repo.DirectRepository)
	return nil
}

func (r *Repository) kopiaTime() time.Time {
	now := r.store.now().Round(0)
	if earliest := time.Unix(0, r.earliest.Load()); now.Before(earliest) {
		return earliest
	}
	return now
}

// damaged is asDamage for what passes through the cache. It empties the cache, so that the next try sees the place.
func (r *Repository) damaged(ctx context.Context, err error) error {
	if err = asDamage(ctx, err); errors.Is(err, ErrDamaged) {
		r.store.cache.forget()
	}
	return err
}

// ID returns kopia's unique id of the repository, for Config.ID.
func (r *Repository) ID() string { return r.store.id }

// Refresh makes r see what other processes have written since Open.
func (r *Repository) Refresh(ctx context.Context) error {
	return operate(ctx, func(ctx context.Context) error { return r.damaged(ctx, r.kopia.Refresh(ctx)) })
}

// Close closes the repository. No other call may be under way.
func (r *Repository) Close() error {
	err := r.closeKopia()
	if r.spare.view != nil {
		err = errors.Join(err, r.spare.view.closeKopia())
	}
	r.store.place.close()
	if r.temporary {
		err = errors.Join(err, os.RemoveAll(r.cacheDir))
	}
	return err
}

func (r *Repository) closeKopia() (err error) {
	if r.kopia != nil {
		err, r.kopia = r.kopia.Close(context.Background()), nil
	}
	return err
}
