package repository

import (
	"context"
	"crypto/md5"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kopia/kopia/repo/blob"
	"github.com/kopia/kopia/repo/format"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/pmsapp/pmsapp/appliance/backup/repository/address"
	"github.com/pmsapp/pmsapp/internal/textfile/servertrust"
)

// s3Backend is the backend for an S3 bucket.
type s3Backend struct {
	s3           minio.Core
	transport    *http.Transport
	name, prefix string
	lock         time.Duration    // for how long objects are locked; 0 if they are not
	pointInTime  *pointInTimeView // nil if the bucket is shown in its present state
	throttled    *throttledTransport
	versioned    atomic.Bool // the server has given an object a version
}

func newS3Backend(a address.Address, c Config) (*s3Backend, error) {
	if c.AccessKey == "" || c.SecretKey == "" {
		return nil, &Failure{Problem: ErrKey, Text: "a bucket needs an access key and a secret key"}
	}
	b := &s3Backend{name: a.Bucket, prefix: a.Prefix()}
	if c.LockDays > 0 {
		b.lock = time.Duration(c.LockDays)*24*time.Hour + LockMargin
	}
	if !c.AsOf.IsZero() {
		b.pointInTime = &pointInTimeView{at: c.AsOf}
	}
	var err error
	if b.transport, err = minio.DefaultTransport(!a.NoTLS); err != nil {
		return nil, err
	}
	// The transport has no response timeout, because the store detects calls that hang. It keeps an idle connection for
	// each of the parallel reads.
	b.transport.ResponseHeaderTimeout, b.transport.MaxIdleConnsPerHost = 0, maxConnections
	b.transport.MaxConnsPerHost, b.transport.Proxy = maxConnections, proxyUnlessPrivate(b.transport.Proxy)
	b.throttled = newThrottledTransport(b.transport, a.Endpoint(), c)
	if c.CA != "" && !a.NoTLS {
		if !x509.NewCertPool().AppendCertsFromPEM([]byte(c.CA)) {
			return nil, ErrCertificate.withDetail("what was given as its CA is no certificate in PEM")
		}
		b.transport.TLSClientConfig = servertrust.Config([]byte(c.CA), a.Host)
	}
	// Static credentials never ask the environment, or the metadata address of a cloud.
	b.s3.Client, err = minio.New(a.Endpoint(), &minio.Options{Secure: !a.NoTLS, Region: a.Region, MaxRetries: 4,
		Creds: credentials.NewStaticV4(c.AccessKey, c.SecretKey, ""), Transport: b.throttled})
	if err != nil {
		return nil, fmt.Errorf("%w: %v", address.ErrInvalid, err)
	}
	return b, nil
}

func (b *s3Backend) key(id blob.ID) string                            { return b.prefix + string(id) }
func (b *s3Backend) removeTempFiles(context.Context, time.Time) error { return nil }
func (b *s3Backend) close()                                           { b.transport.CloseIdleConnections() }

func (b *s3Backend) get(ctx context.Context, id blob.ID, off, n int64, w io.Writer) error {
	var opts minio.GetObjectOptions
	if b.pointInTime != nil {
		v, err := b.pointInTime.find(ctx, b, id)
		if err != nil {
			return err
		}
		id, opts.VersionID = v.BlobID, v.id
	}
	if n >= 0 {
		if err := opts.SetRange(off, off+max(n, 1)-1); err != nil {
			return blob.ErrInvalidRange
		}
	}
	body, _, _, err := b.s3.GetObject(ctx, b.name, b.key(id), opts)
	if err != nil {
		return s3Problem(err)
	}
	defer body.Close()
	if n >= 0 {
		_, err = io.Copy(w, io.LimitReader(body, n))
	} else {
		_, err = io.Copy(w, body)
	}
	// After its first byte a server can report a failure only by closing the connection.
	if err != nil && ctx.Err() == nil {
		return ErrUnreachable.withDetail(err.Error())
	}
	return s3Problem(err)
}

func (b *s3Backend) stat(ctx context.Context, id blob.ID) (blob.Metadata, error) {
	if b.pointInTime != nil {
		v, err := b.pointInTime.find(ctx, b, id)
		return v.Metadata, err
	}
	o, err := b.s3.StatObject(ctx, b.name, b.key(id), minio.StatObjectOptions{})
	return blob.Metadata{BlobID: id, Length: o.Size, Timestamp: o.LastModified}, s3Problem(err)
}

func (b *s3Backend) put(ctx context.Context, id blob.ID, data blob.Bytes) error {
	// Object lock requires Content-MD5. That header is covered by the request's signature, so the body needs no second
	// hash.
	sum := md5.New()
	if _, err := unpaced(data).WriteTo(sum); err != nil {
		return err
	}
	opts := minio.PutObjectOptions{ContentType: "application/x-kopia", DisableContentSha256: true}
	locked := b.lock > 0 && needsLock(id)
	if locked {
		opts.Mode, opts.RetainUntilDate = minio.Compliance, b.lockEnd()
	}
	in := data.Reader()
	defer in.Close()
	made, err := b.s3.PutObject(ctx, b.name, b.key(id), in, int64(data.Length()),
		base64.StdEncoding.EncodeToString(sum.Sum(nil)), "", opts)
	if made.VersionID != "" && made.VersionID != "null" {
		b.versioned.Store(true)
	}
	switch isFirst := id == format.KopiaBlobCfgBlobID; { // of a new repository
	case locked && isFirst && err != nil:
		return withRetentionHint(lockProblem(err))
	case locked && isFirst:
		return withRetentionHint(b.probeObjectLock(ctx, id, made.VersionID, opts.RetainUntilDate))
	case locked && err != nil:
		return lockProblem(err)
	}
	return s3Problem(err)
}

func (b *s3Backend) remove(ctx context.Context, id blob.ID) error {
	err := s3Problem(b.s3.RemoveObject(ctx, b.name, b.key(id), minio.RemoveObjectOptions{}))
	if errors.Is(err, blob.ErrBlobNotFound) {
		return nil
	}
	return err
}

// list skips the objects in subfolders of the repository's prefix, since they may belong to another repository.
func (b *s3Backend) list(ctx context.Context, prefix blob.ID, fn func(blob.Metadata) error) error {
	if b.pointInTime != nil {
		return b.pointInTime.list(ctx, b, prefix, fn)
	}
	return b.objects(ctx, minio.ListObjectsOptions{Prefix: b.key(prefix)}, func(id blob.ID, o minio.ObjectInfo) error {
		if id == "" || strings.Contains(string(id), "/") {
			return nil
		}
		return fn(blob.Metadata{BlobID: id, Length: o.Size, Timestamp: o.LastModified})
	})
}

func (b *s3Backend) prepare(ctx context.Context) error {
	return b.objects(ctx, minio.ListObjectsOptions{Prefix: b.prefix}, func(id blob.ID, _ minio.ObjectInfo) error {
		// Ignore the object that stands for the folder itself, and the objects that an interrupted creation leaves.
		if id != "" && id != format.KopiaBlobCfgBlobID && id != probeObject {
			return ErrNotEmpty
		}
		return nil
	})
}

// withRetentionHint adds a hint about retention rights if the server refuses the first upload with an object lock. The
// probe has already shown that the key may write, so the lock must be the cause.
func withRetentionHint(err error) error {
	if f := FailureOf(err); errors.Is(err, ErrDenied) {
		f.Text = "the attempt to lock an object has failed: " + f.Text
		return f.withHint(lockHint)
	}
	return err
}
