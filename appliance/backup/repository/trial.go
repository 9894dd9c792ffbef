package repository

import (
	"bytes"
	"context"
	"errors"

	"github.com/kopia/kopia/repo/blob"
)

// trialObject exists only while a place is tried, or if it has refused to delete it.
const trialObject blob.ID = "_trial"

// try does with a small object all that backups do in a place. Its error names the step that has failed.
func (s *store) try(ctx context.Context) error {
	const text = "pmsApp tries this place."
	for _, step := range []struct {
		verb string
		do   func(context.Context) error
	}{
		{"write", func(ctx context.Context) error { return s.place.put(ctx, trialObject, ownBytes(text)) }},
		{"read", func(ctx context.Context) error {
			var got bytes.Buffer
			err := s.place.get(ctx, trialObject, 7, 5, &got)
			if err == nil && got.String() != text[7:12] {
				return otherAnswer("it has returned other bytes than were asked for")
			}
			return err
		}},
		{"list", func(ctx context.Context) error {
			return s.place.list(ctx, trialObject, func(blob.Metadata) error { return nil })
		}},
		{"delete", func(ctx context.Context) error { return s.place.remove(ctx, trialObject) }},
		{"make the directories for", func(ctx context.Context) error {
			if f, isFolder := s.place.(*folder); isFolder {
				return f.tryDirectories(ctx)
			}
			return nil
		}},
	} {
		if err := s.do(ctx, func(ctx context.Context) error { return failedTo(step.verb, step.do(ctx)) }); err != nil {
			return err
		}
	}
	return nil
}

// failedTo adds the step of a trial to its error, which may be nil.
func failedTo(verb string, err error) error {
	if isAboutObject(err) {
		err = otherAnswer("it does not have what it has just accepted")
	}
	if !errors.Is(err, ErrDenied) {
		return err
	}
	f := FailureOf(err)
	f.Text = "the attempt to " + verb + " an object has failed: " + f.Text
	return f
}

// tryAgain is try for a place that has a repository. A full one passes, since its keys must stay changeable.
func (s *store) tryAgain(ctx context.Context) error {
	if err := operate(ctx, s.try); !errors.Is(err, ErrFull) {
		return err
	}
	return nil
}
