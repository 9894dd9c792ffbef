package controller

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// slowChecks is pasts whose nodes take five minutes to read a snapshot for a preflight.
type slowChecks struct {
	*pasts
	reads atomic.Int32
}

type slowCheckSession struct {
	peer.Session
	checks *slowChecks
}

func (s *slowChecks) Open(ctx context.Context, n ids.Node, e peer.Epoch) (peer.Session, error) {
	session, err := s.pasts.Open(ctx, n, e)
	return slowCheckSession{session, s}, err
}

func (s slowCheckSession) Submit(c *peer.Call) {
	switch c.Kind {
	case peer.EstimateRollback, peer.Prune:
		c.Response = peer.Response{}
		c.Done(c)
	case peer.SnapshotExtents:
		c.Response = peer.Response{Extents: []peer.Extent{{Off: c.Off, Len: c.Len}}}
		c.Done(c)
	case peer.SnapshotChecksums:
		s.checks.reads.Add(1)
		c.Response = peer.Response{}
		time.AfterFunc(5*time.Minute, func() { c.Done(c) })
	default:
		s.Session.Submit(c)
	}
}

func TestPreflightGoesOnOnlyWhileItsCallIsRepeated(t *testing.T) {
	for pause, wantReads := range map[time.Duration]int32{time.Second: 2, 2 * preflightTimeout: 4} {
		synctest.Test(t, func(t *testing.T) {
			x := catalog.Snapshot{ID: ids.New(), Volume: volumeID("v1"), Size: mib}
			nodes := &slowChecks{pasts: &pasts{fakes: three(), cuts: map[ids.ID][]byte{x.ID: nil}}}
			r := nodes.begin(t)
			defer r.Close(nil)

			r.d.Dialer = nodes
			r.Lead()
			time.Sleep(time.Second)

			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()

			if _, err := r.CheckRollbackInPlace(ctx, x, nil, true); !errors.Is(err, context.DeadlineExceeded) {
				t.Fatalf("expected that the first call ends before the check, got %v", err)
			}

			time.Sleep(pause)

			space, err := r.CheckRollbackInPlace(t.Context(), x, nil, true)
			if reads := nodes.reads.Load(); err != nil || len(space) != 2 || reads != wantReads {
				t.Errorf("after a pause of %s: expected 2 members and %d reads, got %v, %d reads and %v", pause,
					wantReads, space, reads, err)
			}
		})
	}
}

// TestPreflightProtectsItsTarget: the pool is full, and the admin is about to confirm the rollback.
func TestPreflightProtectsItsTarget(t *testing.T) {
	for _, verifies := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			x := catalog.Snapshot{ID: ids.New(), Volume: volumeID("v1"), Size: mib}
			nodes := &slowChecks{pasts: &pasts{fakes: three(), cuts: map[ids.ID][]byte{x.ID: nil}}}
			r := nodes.begin(t)
			defer r.Close(nil)

			r.d.Dialer = nodes
			r.Lead()
			time.Sleep(time.Second)

			_, err := r.CheckRollbackInPlace(t.Context(), x, nil, verifies)

			r.mu.Lock()
			defer r.mu.Unlock()

			if err != nil || !r.core.isBeingRead(x.ID) {
				t.Errorf("expected that the target counts as read, but it may be reclaimed; the check's error: %v", err)
			}
		})
	}
}

// TestAcceptedLossFinishesTheRollback: no node can read any block of the target.
func TestAcceptedLossFinishesTheRollback(t *testing.T) {
	for _, accepts := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			to := ids.New()
			nodes := &slowChecks{pasts: &pasts{fakes: three(), cuts: map[ids.ID][]byte{to: nil},
				back: &catalog.Rollback{To: to, Before: to, Discard: true, AcceptLoss: accepts}}}
			r := nodes.begin(t)
			defer r.Close(nil)

			r.d.Dialer = nodes
			r.Lead()
			time.Sleep(time.Second)
			r.StartRollback(volumeID("v1"))
			time.Sleep(time.Minute)

			status, waits := r.Rollbacks()[volumeID("v1")]
			if waits == accepts || (waits && !strings.Contains(status.Waits, "--accept-loss")) {
				t.Errorf("expected the rollback to end only if the loss is accepted (%t), and to name that option "+
					"otherwise; got waits: %t, %+v", accepts, waits, status)
			}
		})
	}
}
