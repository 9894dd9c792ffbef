package standby

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
)

// activateEvery is how long volumes that are ready wait for further quick ones, so that they share one command.
const activateEvery = time.Second

// pendingVolume is a standby volume of the point that is being promoted.
type pendingVolume struct {
	name     string
	snapshot catalog.Snapshot
}

func pendingVolumes(st *catalog.State, point catalog.RecoveryPoint) (all []pendingVolume) {
	for _, w := range point.Volumes {
		if x, isPromotable := st.Promotable(w); isPromotable {
			all = append(all, pendingVolume{w.Name, x})
		}
	}

	return all
}

// volumeServer is one attempt to roll the volumes of a promotion back and to activate them. The trouble of one volume
// does not stop the others. Its methods are safe for concurrent use.
type volumeServer struct {
	m         *Manager
	st        *catalog.State // when the attempt began
	promotion catalog.Promotion
	point     catalog.RecoveryPoint
	began     time.Time

	// activating is a semaphore, which is held while volumes are activated.
	activating chan struct{}

	mu          sync.Mutex // guards the fields below
	ready       []volumeJob
	later       []volumeJob // those that have much to roll back, and shares, whose file trees have to be loaded
	failed      []failedJob
	activatedAt time.Time
}

// serveVolumes serves each volume of the promoted point as soon as it is ready. The quick ones go first.
func (m *Manager) serveVolumes(ctx context.Context, st *catalog.State, g catalog.Promotion) error {
	point, err := st.Pairing.PointNamed(g.Point.String())
	if err != nil {
		return err
	}

	s := &volumeServer{m: m, st: st, promotion: g, point: point, began: time.Now(), activating: make(chan struct{}, 1),
		activatedAt: time.Now()}

	_ = inParallel(m.workers, pendingVolumes(st, point), func(v pendingVolume) error { // The result is checked below.
		s.restoreIfQuick(ctx, volumeJob{pendingVolume: v, st: st})
		return ctx.Err()
	})
	s.activateReady(ctx)
	s.runQueue(ctx, s.later)

	if err := cmp.Or(ctx.Err(), s.failure()); err != nil {
		return err
	}
	if now := m.state().Pairing.Promotion; now != nil && now.ID == g.ID && now.Stage == g.Stage {
		return s.activate(ctx, nil) // An earlier attempt has served all volumes that are left.
	}

	return nil
}

func (s *volumeServer) with(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

// restoreIfQuick rolls a volume back at once if that takes only a moment, and otherwise leaves it for later.
func (s *volumeServer) restoreIfQuick(ctx context.Context, job volumeJob) {
	if !s.count(ctx, &job) {
		return
	}

	if !job.isCounted || job.volume().Standby.Share {
		s.with(func() { s.later = append(s.later, job) })
		return
	}

	s.restore(ctx, job)

	isDue := false
	s.with(func() { isDue = time.Since(s.activatedAt) >= activateEvery })
	if isDue {
		s.activateReady(ctx)
	}
}

func (s *volumeServer) restore(ctx context.Context, job volumeJob) {
	err := s.m.restoreVolume(ctx, job.st, s.promotion, job.snapshot)
	if errors.Is(err, block.ErrNoSpace) {
		err = s.m.errRollbackFull(ctx, job)
	} else {
		err = explainRollback(job.name, err)
	}

	if s.fail(err, job) {
		return
	}

	s.with(func() { s.ready = append(s.ready, job) })
}

// activateReady activates the volumes that are ready.
func (s *volumeServer) activateReady(ctx context.Context) {
	release, err := acquire(ctx, s.activating)
	if err != nil { // The attempt is over.
		return
	}
	defer release()

	var batch []volumeJob
	s.with(func() { batch, s.ready, s.activatedAt = s.ready, nil, time.Now() })
	if len(batch) == 0 {
		return
	}

	err = s.activate(ctx, batch)

	switch {
	case err == nil:
		s.showFailure() // One of them may have failed before.
	case len(batch) == 1:
		s.fail(err, batch...)
	default:
		for _, job := range batch { // One of them may be at fault, as when its name was taken.
			if ctx.Err() == nil && isStandby(s.m.state().Volumes[job.snapshot.Volume]) {
				s.fail(s.activate(ctx, []volumeJob{job}), job)
			}
		}
	}
}

// activate makes ordinary volumes of some that are rolled back. With the last ones, the promotion reaches its next
// stage.
func (s *volumeServer) activate(ctx context.Context, batch []volumeJob) error {
	m, g := s.m, s.promotion
	b := catalog.ActivateVolumes{Epoch: s.st.Epoch, Promotion: g.ID,
		More: len(batch) < len(pendingVolumes(m.state(), s.point))}

	for _, job := range batch {
		volume := job.volume()
		b.Volumes = append(b.Volumes, catalog.ActivatedVolume{Volume: volume.ID, Lineage: volume.Lineage})

		// A client may have kept its mount of a share that was in service until just now, and not have called since.
		if volume.Standby.Share && hasExports(s.st, volume.ID) {
			b.StaleHandles = b.StaleHandles || volume.Standby.RolledBack || len(m.cfg.Node.WaitingClients(ctx)) > 0
		}
	}

	if err := s.checkWaitingHosts(ctx); err != nil {
		return err
	}

	if err := m.activate(ctx, g, s.point, b); err != nil || b.More {
		return err
	}

	a := event.Args{Snapshot: s.point.Name, Count: int64(len(promotedVolumes(m.state(), s.point)))}
	if !g.Switched {
		a.Case = event.Forced
	}
	m.cfg.Event(event.Event{Kind: event.SitePromoted, Args: a})

	return nil
}

// checkWaitingHosts refuses the first activation while a host tries to reach a former export. Afterwards hosts log in
// for the volumes that are served, and may try the others, too.
func (s *volumeServer) checkWaitingHosts(ctx context.Context) error {
	st := s.m.state()
	isFailback := slices.ContainsFunc(pendingVolumes(st, s.point), func(v pendingVolume) bool {
		return hasExports(st, v.snapshot.Volume)
	})
	if !isFailback || s.promotion.IgnoreWaitingHosts || len(promotedVolumes(st, s.point)) > 0 {
		return nil
	}

	if hosts := s.m.cfg.Node.WaitingHosts(ctx); len(hosts) > 0 {
		return waitingHostsError(hosts)
	}

	return nil
}
