package repository

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kopia/kopia/repo/blob"
	"github.com/kopia/kopia/repo/format"
)

const (
	storeType      = "pmsapp"            // under this name kopia knows the store
	scheduleObject = "kopia.maintenance" // kopia writes it first in each garbage collection
	// writeSkew is the largest clock skew between this node and the backend at which writes are allowed. gcSkew is the
	// limit for a garbage collection, which kopia imposes.
	writeSkew, gcSkew = 24 * time.Hour, 5 * time.Minute
)

// store is the layer through which all of kopia's calls reach the backend. It refuses writes if the backend no longer
// contains the repository (invariant 35), or if this node no longer leads (invariant 36). It also times out calls that
// hang, and enforces the bandwidth limits.
type store struct {
	blob.DefaultProviderImplementation
	backend          backend
	hooks            Hooks
	readOnly         bool
	timeout          time.Duration
	reconnectTimeout time.Duration
	now              func() time.Time
	uplink           *uplink
	downlink         *rateLimiter

	id        string // the repository's unique id; empty only while it is created
	cache     *cache // nil until the id is known
	opened    atomic.Bool
	successes atomic.Uint64 // counts the calls that have succeeded
	// sessions counts the write sessions. Outside of them kopia is told that the store is read-only, since it would
	// otherwise compact manifests while it lists them.
	sessions atomic.Int32

	reserves   bool        // the store keeps a reserve in the backend
	hasReserve atomic.Bool // it has seen the reserve, and has not given it up since
	backsUp    atomic.Bool // the present session writes a backup
}

func (s *store) alive() {
	if s.hooks.Alive != nil {
		s.hooks.Alive()
	}
}

func (s *store) IsReadOnly() bool                    { return s.readOnly || s.sessions.Load() == 0 }
func (s *store) DisplayName() string                 { return storeType }
func (s *store) ConnectionInfo() blob.ConnectionInfo { return blob.ConnectionInfo{Type: storeType} }

func isPack(id blob.ID) bool  { return id != "" && (id[0] == 'p' || id[0] == 'q') }
func isIndex(id blob.ID) bool { return id != "" && strings.IndexByte("xnml", id[0]) >= 0 }

// uniqueID reads the id of the repository that is in the backend.
func (s *store) uniqueID(ctx context.Context) (string, error) {
	b, err := s.download(ctx, format.KopiaRepositoryBlobID, 0, -1)
	if isAboutObject(err) {
		return "", s.notThereError(ctx)
	}
	if err != nil {
		return "", err
	}
	f, err := format.ParseKopiaRepositoryJSON(b)
	if err != nil || len(f.UniqueID) != format.UniqueIDLengthBytes {
		return "", ErrDamaged.withDetail("the object " + format.KopiaRepositoryBlobID + " is not what kopia writes")
	}
	return hex.EncodeToString(f.UniqueID), nil
}

// verifyPresent makes sure that the backend still has the repository. This is needed because the mount point of an
// unmounted disk looks like an empty backend.
func (s *store) verifyPresent(ctx context.Context) error {
	if s.id == "" {
		return nil
	}
	id, err := s.uniqueID(ctx)
	if err == nil && id != s.id {
		err = ErrNotThere.withDetail("another repository is in its place")
	}
	return abortOnBackendError(ctx, err)
}

// mayChange returns an error if a write or a deletion is not allowed now: the store is read-only, or the backend no
// longer contains the repository. If the parameter confirm is set, Hooks.Confirm must agree, too.
func (s *store) mayChange(ctx context.Context, confirm bool) error {
	if s.readOnly {
		return abortOnBackendError(ctx, ErrReadOnly)
	}
	if err := s.verifyPresent(ctx); err != nil || !confirm || s.hooks.Confirm == nil {
		return err
	}
	if err := s.hooks.Confirm(ctx); err != nil {
		return abortOnBackendError(ctx, ErrNotConfirmed.withDetail(err.Error()))
	}
	return nil
}

// downloadBuffer collects the bytes of a download, and records the progress of its call.
type downloadBuffer struct {
	ctx  context.Context
	b    []byte
	pace *rateLimiter // nil if the bytes need not wait
}

func (r *downloadBuffer) Write(p []byte) (int, error) {
	noteProgress(r.ctx)
	r.b = append(r.b, p...)
	if r.pace == nil {
		return len(p), nil
	}
	return len(p), sleepWithProgress(r.ctx, r.pace.delay(len(p)))
}

func (s *store) download(ctx context.Context, id blob.ID, off, n int64) ([]byte, error) {
	return callBackend(ctx, s, 0, func(ctx context.Context) ([]byte, error) {
		b, err := s.fetch(ctx, id, off, n)
		if err != nil {
			return nil, err
		}
		if n >= 0 && int64(len(b)) != n {
			return nil, blob.ErrInvalidRange
		}
		return b, nil
	})
}

// GetBlob reads a range of an object for kopia. Indexes and metadata packs are read through the cache.
func (s *store) GetBlob(ctx context.Context, id blob.ID, off, n int64, out blob.OutputBuffer) (err error) {
	out.Reset()
	var b []byte
	cached := s.cache != nil && isCached(id)
	if cached {
		b, err = s.cache.get(id, off, n, func() ([]byte, error) { return s.download(ctx, id, 0, -1) })
	}
	// The wanted range may be readable although the whole object is not.
	if !cached || errors.Is(err, errNoCacheSpace) || n >= 0 && errors.Is(err, blob.ErrInvalidRange) {
		b, err = s.download(ctx, id, off, n)
	}
	if isAboutObject(err) {
		if err := s.verifyPresent(ctx); err != nil {
			return err
		}
	}
	if err == nil {
		_, err = out.Write(b)
	}
	return err
}

// GetMetadata implements blob.Storage.
func (s *store) GetMetadata(ctx context.Context, id blob.ID) (blob.Metadata, error) {
	return callBackend(ctx, s, 0, func(ctx context.Context) (blob.Metadata, error) { return s.backend.stat(ctx, id) })
}

// ListBlobs implements blob.Storage. fn is called only after the whole listing has succeeded.
func (s *store) ListBlobs(ctx context.Context, prefix blob.ID, fn func(blob.Metadata) error) error {
	all, err := callBackend(ctx, s, 0, func(ctx context.Context) (all []blob.Metadata, _ error) {
		err := s.backend.list(ctx, prefix, func(m blob.Metadata) error {
			noteProgress(ctx)
			all = append(all, m)
			return ctx.Err()
		})
		return all, err
	})
	if isAboutObject(err) {
		err = abortOnBackendError(ctx, ErrNotThere.withDetail("it cannot be listed"))
	}
	if err == nil && len(all) == 0 {
		err = s.verifyPresent(ctx)
	}
	for i := 0; err == nil && i < len(all); i++ {
		err = fn(all[i])
	}
	return err
}

// DeleteBlob implements blob.Storage.
func (s *store) DeleteBlob(ctx context.Context, id blob.ID) error {
	if err := s.mayChange(ctx, true); err != nil {
		return err
	}
	return s.callNoResult(ctx, func(ctx context.Context) error { return s.backend.remove(ctx, id) })
}

// PutBlob uploads an object for kopia. It ignores the retention settings in opts, because the backend sets S3 object
// locks by itself.
func (s *store) PutBlob(ctx context.Context, id blob.ID, data blob.Bytes, opts blob.PutOptions) error {
	select {
	case s.uplink.all <- struct{}{}:
		defer func() { <-s.uplink.all }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if err := s.mayChange(ctx, isIndex(id)); err != nil {
		return err
	}
	if !isPack(id) { // copy the data: after a failure, kopia reuses its buffer unless it is a pack's
		var own bytes.Buffer
		if _, err := data.WriteTo(&own); err != nil {
			return err
		}
		data = byteBlob(own.Bytes())
	}
	_, err := callBackend(ctx, s, data.Length(), func(ctx context.Context) (struct{}, error) {
		return struct{}{}, s.sendUsingReserve(ctx, id, data)
	})
	if isAboutObject(err) {
		err = abortOnBackendError(ctx, ErrNotThere.withDetail("it takes no new objects"))
	}
	if err == nil {
		s.hooks.countTraffic(Traffic{Sent: int64(data.Length())})
	}
	if err != nil || opts.GetModTime == nil && id != scheduleObject {
		return err
	}
	return s.compareClocks(ctx, id, opts.GetModTime)
}

// compareClocks returns ErrClock if the backend's timestamp of an object that was just written is too far from this
// node's time. kopia asks for such a timestamp at the beginning of each session, so nothing else is written while a
// clock is far off.
func (s *store) compareClocks(ctx context.Context, id blob.ID, written *time.Time) error {
	m, err := s.GetMetadata(ctx, id)
	if err != nil {
		return err
	}
	if written != nil {
		*written = m.Timestamp
	}
	now := s.now()
	if skew := now.Sub(m.Timestamp).Abs(); skew > writeSkew || id == scheduleObject && skew > gcSkew {
		return abortOnBackendError(ctx, ErrClock.withDetail("it is "+now.UTC().Format(time.DateTime)+" here, and "+
			m.Timestamp.UTC().Format(time.DateTime)+" there (UTC)"))
	}
	return nil
}

// byteBlob implements blob.Bytes.
type byteBlob []byte

func (b byteBlob) Length() int                        { return len(b) }
func (b byteBlob) WriteTo(w io.Writer) (int64, error) { return bytes.NewReader(b).WriteTo(w) }
func (b byteBlob) Reader() io.ReadSeekCloser          { return byteBlobReader{bytes.NewReader(b)} }

type byteBlobReader struct{ *bytes.Reader }

func (byteBlobReader) Close() error { return nil }
