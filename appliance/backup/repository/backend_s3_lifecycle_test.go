package repository

import (
	"fmt"
	"net/http"
	"testing"
	"time"
)

// ruledBucket has only the object of the probe. An empty rule may not be read, and the header announces an expiry.
func ruledBucket(t *testing.T, rule string, hasHeader bool) *store {
	config := Config{Address: "s3://s3.example/bucket/office?region=r"}

	return newStore(bucketOf(t, config, func(w http.ResponseWriter, r *http.Request) {
		if hasHeader {
			w.Header().Set("X-Amz-Expiration", `expiry-date="Sun, 08 Feb 2026 00:00:00 GMT", rule-id="tidy"`)
		}

		switch query := r.URL.Query(); {
		case query.Has("lifecycle") && rule == "":
			refuse(http.StatusForbidden, "AccessDenied", "")(w, r)
		case query.Has("lifecycle"):
			fmt.Fprintf(w, "<LifecycleConfiguration><Rule><ID>tidy</ID>%s</Rule></LifecycleConfiguration>", rule)
		case query.Has("list-type"):
			fmt.Fprint(w, "<ListBucketResult><Contents><Key>office/_trial</Key></Contents></ListBucketResult>")
		case r.Method == http.MethodDelete:
			w.WriteHeader(http.StatusNoContent)
		case r.Method == http.MethodGet:
			fmt.Fprint(w, "tries")
		}
	}), config, Hooks{})
}

func TestOnlyRulesThatExpireCurrentObjectsRefuseANewRepository(t *testing.T) {
	const (
		on         = "<Status>Enabled</Status>"
		days       = "<Expiration><Days>37</Days></Expiration>"
		date       = "<Expiration><Date>2030-01-01T00:00:00Z</Date></Expiration>"
		noncurrent = "<NoncurrentVersionExpiration><NoncurrentDays>37</NoncurrentDays></NoncurrentVersionExpiration>" +
			"<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>"
	)
	only := func(filter string) string { return on + days + "<Filter>" + filter + "</Filter>" }

	for what, c := range map[string]struct {
		rule      string
		hasHeader bool
		want      string
	}{
		"nothing is known":        {},
		"only the header":         {"", true, "2026-02-08"},
		"only the rule":           {on + days, false, "2026-02-07"},
		"a fixed date":            {on + date, false, "2030-01-01"},
		"the repository's prefix": {only("<Prefix>office/</Prefix>"), false, "2026-02-07"},
		"only packs":              {only("<And><Prefix>office/p</Prefix></And>"), false, "2026-02-07"},
		"only large objects":      {only("<ObjectSizeGreaterThan>9999</ObjectSizeGreaterThan>"), false, "2026-02-07"},
		"another prefix":          {rule: on + days + "<Prefix>logs/</Prefix>"},
		"a subfolder":             {rule: only("<Prefix>office/photos/</Prefix>")},
		"a tag":                   {rule: only("<Tag><Key>k</Key><Value>v</Value></Tag>")},
		"a disabled rule":         {rule: "<Status>Disabled</Status>" + days},
		"the advised rule":        {rule: on + noncurrent},
		"the advised rule, Ceph":  {rule: on + noncurrent, hasHeader: true},
	} {
		s := ruledBucket(t, c.rule, c.hasHeader)

		got, err := s.expiry(t.Context(), probeObject)
		if err != nil || got.IsZero() != (c.want == "") || c.want != "" && got.Format(time.DateOnly) != c.want {
			t.Errorf("%s: expected the expiry %q, got %v and %v", what, c.want, got, err)
		}

		if c.want == "" {
			noError(t, s.probe(t.Context()))
		} else {
			wantError(t, s.probe(t.Context()), ErrExpires)
		}

		s.id = "an existing repository"
		noError(t, s.probeExisting(t.Context()))
	}
}

func TestUnknownLockOfAnExistingObjectIsNamed(t *testing.T) {
	b := bucketOf(t, Config{LockDays: 1}, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("retention") {
			refuse(http.StatusNotFound, "Unheard", "")(w, r)
		}
	})

	wantError(t, b.extendLock(t.Context(), "p1", b.lockEnd()), ErrNoLock)
}
