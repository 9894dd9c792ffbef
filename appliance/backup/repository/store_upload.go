package repository

import (
	"context"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kopia/kopia/repo/blob"
)

const (
	uploadsAtOnce = 4
	// largeUpload is the minimum size of the uploads that are serialized if the bandwidth is limited or the connection
	// is unstable.
	largeUpload = 1 << 20
	// unstableFor is how long a connection counts as unstable after a disconnect.
	unstableFor = time.Hour
)

// uplink decides how fast the uploads of a store go, and how many of them at a time.
type uplink struct {
	rateLimiter
	all    chan struct{} // has an element for each upload under way
	single chan struct{} // has an element while a large upload runs alone

	mu             sync.Mutex // guards what follows
	lastDisconnect time.Time  // the time of the last disconnect
}

func newUplink(limit int64) *uplink {
	return &uplink{limit: limit, all: make(chan struct{}, uploadsAtOnce),
		single: make(chan struct{}, 1)}
}

func (l *uplink) noteDisconnect() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lastDisconnect = time.Now()
}

// isSerial reports whether large uploads must run one at a time. They must if the bandwidth is limited, or the
// connection has broken recently. A disconnect then wastes only one large upload.
func (l *uplink) isSerial() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.limit > 0 || time.Since(l.lastDisconnect) < unstableFor
}

// upload is an object on its way to the backend, in one attempt. Its bytes can be read only as fast as the bandwidth
// limit allows, and each read counts as progress of the call.
type upload struct {
	blob.Bytes
	ctx   context.Context // of the attempt
	link  *uplink
	alone atomic.Bool // it has asked for link.single, which it holds until ctx ends
}

// send stores an object. ctx must end when the attempt does.
func (s *store) send(ctx context.Context, id blob.ID, data blob.Bytes) error {
	u := &upload{Bytes: data, ctx: ctx, link: s.uplink}
	if err := u.queue(); err != nil {
		return err
	}
	return s.backend.put(ctx, id, u)
}

// unpaced returns the bytes of an object without the bandwidth limit, for a caller that reads them locally.
func unpaced(data blob.Bytes) blob.Bytes {
	if u, ok := data.(*upload); ok {
		return u.Bytes
	}
	return data
}

// queue waits until no other large upload runs, if this upload is large and such uploads are serialized.
func (u *upload) queue() error {
	if u.Length() < largeUpload || !u.link.isSerial() || u.alone.Swap(true) {
		return nil
	}
	for {
		select {
		case u.link.single <- struct{}{}:
			context.AfterFunc(u.ctx, func() { <-u.link.single })
			return nil
		case <-u.ctx.Done():
			return context.Cause(u.ctx)
		case <-time.After(time.Second):
			noteProgress(u.ctx) // Waiting is no hang: the running upload has its own timeout.
		}
	}
}

func (u *upload) Reader() io.ReadSeekCloser {
	return &uploadReader{ReadSeekCloser: u.Bytes.Reader(), u: u}
}

func (u *upload) WriteTo(w io.Writer) (int64, error) {
	in := u.Reader()
	defer in.Close()
	return io.CopyBuffer(struct{ io.Writer }{w}, in, make([]byte, min(max(u.Length(), 1), 1<<20)))
}

type uploadReader struct {
	io.ReadSeekCloser
	u     *upload
	begun atomic.Bool
}

func (r *uploadReader) Read(p []byte) (int, error) {
	ctx, link := r.u.ctx, r.u.link
	if ctx.Err() != nil {
		return 0, context.Cause(ctx)
	}
	r.begun.Store(true)
	noteProgress(ctx)
	if link.limit <= 0 {
		return r.ReadSeekCloser.Read(p)
	}
	n, err := r.ReadSeekCloser.Read(p[:min(int64(len(p)), max(link.limit/16, 1))])
	if err := sleepWithProgress(ctx, link.delay(n)); err != nil {
		return 0, err
	}
	return n, err
}

// Seek is called by the S3 client to rewind the object for a retry. So a call means that there was a disconnect.
func (r *uploadReader) Seek(off int64, whence int) (int64, error) {
	if r.begun.Swap(false) {
		r.u.link.noteDisconnect()
	}
	if err := r.u.queue(); err != nil {
		return 0, err
	}
	return r.ReadSeekCloser.Seek(off, whence)
}
