package api

import (
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// TestErrorsAreForAnAdmin: the kind of an error and the hint come from the place where the error was made, also after
// other errors have wrapped it. Its text names no Go package.
func TestErrorsAreForAnAdmin(t *testing.T) {
	for _, c := range []struct {
		err  error
		is   *Error
		want string
	}{
		{fmt.Errorf("create the replica on node a: making a replica: %w", peer.ErrNoSpace), ErrConflict,
			"create the replica on node a: making a replica: the pool is full (the pool is full, or its file system " +
				"has no files so large; XFS has; pmsapp pool list shows the free space)"},
		{fmt.Errorf("%w: %w", catalog.ErrRejected, catalog.ErrNameTaken), ErrConflict,
			"the name is in use (choose another name)"},
		{fmt.Errorf("%w: %w", catalog.ErrUnknown, cluster.ErrNotLeader), ErrNoLeader, "the leader has changed: the " +
			"outcome of the proposal is unknown: this node does not lead (repeat the command in a few seconds)"},
		{controller.ErrUnknownVolume, ErrNotFound, "no such volume or replica (pmsapp status and pmsapp volume show " +
			"tell what there is)"},
		{fmt.Errorf("size: %w", catalog.ErrInvalid), ErrInvalid, "size: invalid"},
		{fmt.Errorf("%w: the token has expired", cluster.ErrToken), ErrInternal,
			"the join token was refused: the token has expired"},
		{fmt.Errorf("x: %w", Errorf(ErrToken, "", "y")), ErrToken, "y"},
	} {
		if got := asError(c.err); !errors.Is(got, c.is) || got.Status != c.is.Status || got.Error() != c.want {
			t.Errorf("%d %q, want %q", got.Status, got, c.want)
		}
	}
}

// TestReason: a client learns by a field, and not by a sentence, that a volume is not served.
func TestReason(t *testing.T) {
	for _, c := range []struct {
		err  error
		want string
	}{
		{fmt.Errorf("%w: vm1: %w", catalog.ErrRejected, catalog.ErrNotServed), ReasonNotServed},
		{fmt.Errorf("%w: it waits", controller.ErrNotServed), ReasonNotServed},
		{Errorf(ErrConflict, "wait", "cloning: %v", catalog.ErrNotServed), ReasonNotServed},
		{NotServed("wait", "vm1"), ReasonNotServed},
		{catalog.ErrNameTaken, ""},
	} {
		sent := asError(c.err)
		body, err := json.Marshal(envelope{sent})
		if err != nil {
			t.Fatal(err)
		}
		var got *Error
		if !errors.As(decodeError(sent.Status, body), &got) || !errors.Is(got, ErrConflict) || got.Reason != c.want {
			t.Errorf("%v arrives as %+v, and should have the reason %q", c.err, got, c.want)
		}
	}
}
