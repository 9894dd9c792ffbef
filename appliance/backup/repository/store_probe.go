package repository

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/kopia/kopia/repo/blob"
)

// probeObject exists only while a backend is probed, or if it has refused to delete it.
const probeObject blob.ID = "_trial"

// probe tests, with a small object, every operation that backups need in a backend. Its error names the step that has
// failed.
func (s *store) probe(ctx context.Context) error {
	const text = "pmsApp tries this place."
	var expires time.Time
	for _, step := range []struct {
		verb string
		do   func(context.Context) error
	}{
		{"write", func(ctx context.Context) error { return s.backend.put(ctx, probeObject, byteBlob(text)) }},
		{"read", func(ctx context.Context) error {
			var got bytes.Buffer
			err := s.backend.get(ctx, probeObject, 7, 5, &got)
			if err == nil && got.String() != text[7:12] {
				return unexpectedResponse("it has returned other bytes than were asked for")
			}
			return err
		}},
		{"list", func(ctx context.Context) error {
			unlisted := blob.ErrBlobNotFound
			err := s.backend.list(ctx, probeObject, func(blob.Metadata) error {
				unlisted = nil
				return nil
			})
			return cmp.Or(err, unlisted)
		}},
		{"inspect", func(ctx context.Context) (err error) {
			if s.id == "" { // An existing repository gets a warning instead, so that its key can still be changed.
				expires, err = s.expiry(ctx, probeObject)
			}
			return err
		}},
		{"delete", func(ctx context.Context) error { return s.backend.remove(ctx, probeObject) }},
		{"make the directories for", func(ctx context.Context) error {
			if f, isFolder := s.backend.(*directoryBackend); isFolder {
				return f.probeSubdirectories(ctx)
			}
			return nil
		}},
	} {
		if err := s.callNoResult(ctx, func(ctx context.Context) error {
			return withProbeStep(step.verb,
				step.do(ctx))
		}); err != nil {
			return err
		}
	}
	if !expires.IsZero() {
		return ErrExpires.withDetail("what is stored today expires on " + expires.Format(time.DateOnly))
	}
	return nil
}

// withProbeStep returns the error of one step of a probe. If access was denied, it adds the step's verb to the text.
// err may be nil.
func withProbeStep(verb string, err error) error {
	if isAboutObject(err) {
		err = unexpectedResponse("it does not have what it has just accepted")
	}
	if !errors.Is(err, ErrDenied) {
		return err
	}
	f := FailureOf(err)
	f.Text = "the attempt to " + verb + " an object has failed: " + f.Text
	return f
}

// probeExisting tests the operations that backups need, in a backend that already has a repository. A full backend
// passes, because an admin must still be able to change its credentials.
func (s *store) probeExisting(ctx context.Context) error {
	if err := runOperation(ctx, s.probe); !errors.Is(err, ErrFull) {
		return err
	}
	return nil
}
