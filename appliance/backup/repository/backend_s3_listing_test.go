package repository

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/kopia/kopia/repo/blob"
	"github.com/minio/minio-go/v7"
)

// listingServer lists entries of the form NAME or NAME@VERSION, and never marks a listing as truncated.
type listingServer struct {
	entries                      []string
	limit                        int
	ignoresStart, refusesToStart bool
}

func (s listingServer) serve(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	after := cmp.Or(query.Get("start-after"), query.Get("key-marker"))
	if after != "" && s.refusesToStart {
		refuse(http.StatusNotImplemented, "NotImplemented", "")(w, r)
		return
	}

	root, element := "ListBucketResult", "Contents"
	if query.Has("versions") {
		root, element = "ListVersionsResult", "Version"
	}

	fmt.Fprintf(w, "<%s>", root)
	for _, entry := range s.entries {
		if name, version, _ := strings.Cut(entry, "@"); (name > after || s.ignoresStart) && s.limit > 0 {
			fmt.Fprintf(w, "<%s><Key>%s</Key><VersionId>%s</VersionId></%[1]s>", element, name, version)
			s.limit--
		}
	}
	fmt.Fprintf(w, "</%s>", root)
}

func TestListingHasEachEntryOnceWhereverTheServerEndsIt(t *testing.T) {
	names, versions := strings.Fields("a b c d e f g"), strings.Fields("a@1 a@2 b@1 b@2 c@1 d@1 d@2 d@3")

	for what, server := range map[string]listingServer{
		"empty":                        {limit: 3},
		"complete":                     {entries: names, limit: 100},
		"cut after each name":          {entries: names, limit: 1},
		"cut after three names":        {entries: names, limit: 3},
		"cut among versions":           {entries: versions, limit: 3},
		"complete, with versions":      {entries: versions, limit: 100},
		"always from the beginning":    {entries: versions, limit: 100, ignoresStart: true},
		"only from the beginning":      {entries: names, limit: 100, refusesToStart: true},
		"complete, but in wrong order": {entries: strings.Fields("c a b"), limit: 100},
	} {
		var got []string
		opts := minio.ListObjectsOptions{WithVersions: slices.Equal(server.entries, versions)}

		b := bucketOf(t, Config{}, server.serve)
		err := b.objects(t.Context(), opts, func(id blob.ID, o minio.ObjectInfo) error {
			got = append(got, strings.TrimSuffix(string(id)+"@"+o.VersionID, "@"))
			return nil
		})
		if err != nil || !slices.Equal(got, server.entries) {
			t.Errorf("%s: expected %q, got %q and %v", what, server.entries, got, err)
		}
	}
}
