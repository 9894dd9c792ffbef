package repository

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/kopia/kopia/repo/blob"
	"github.com/minio/minio-go/v7"
)

// objects calls fn once for each object or version of a listing. Some servers end a listing early without marking it as
// truncated. So it counts as complete only when a request for what follows its last name brings nothing new.
func (b *s3Backend) objects(ctx context.Context, opts minio.ListObjectsOptions,
	fn func(blob.ID, minio.ObjectInfo) error) error {
	type entry struct {
		key, version   string
		isDeleteMarker bool
	}

	seen := map[entry]bool{}
	var last, beforeLast string

	for {
		known := len(seen)

		for o := range b.s3.ListObjectsIter(ctx, b.name, opts) {
			switch {
			case opts.StartAfter != "" && isUnsupportedRequest(o.Err):
				return nil // Such a server cannot be asked, so its mark has to be trusted.
			case o.Err != nil:
				return s3Problem(o.Err)
			case seen[entry{o.Key, o.VersionID, o.IsDeleteMarker}]:
				continue
			case o.Key > last:
				beforeLast, last = last, o.Key
			}

			seen[entry{o.Key, o.VersionID, o.IsDeleteMarker}] = true
			if err := fn(blob.ID(strings.TrimPrefix(o.Key, b.prefix)), o); err != nil {
				return err
			}
		}

		switch {
		case opts.WithVersions && len(seen) > known && opts.StartAfter != beforeLast:
			opts.StartAfter = beforeLast // The listing may have ended among the versions of its last name.
		case opts.StartAfter != last:
			opts.StartAfter = last
		default:
			return ctx.Err() // The listing ends without an error when its context does.
		}
	}
}

// isUnsupportedRequest reports whether a server has answered that it does not know a request or one of its arguments.
func isUnsupportedRequest(err error) bool {
	answer, _ := errors.AsType[minio.ErrorResponse](err)
	return answer.StatusCode == http.StatusNotImplemented || answer.Code == "InvalidRequest" ||
		answer.Code == "InvalidArgument"
}
