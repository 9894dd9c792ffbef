package replace

import (
	"context"
	"errors"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/requests"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/health/fullpool"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/say"
)

// ReplacePool implements api.Backend.
func (m *Manager) ReplacePool(ctx context.Context, request, name string, w api.ReplacePool) (api.Emptying, error) {
	s, now, err := m.lookAtSwap(ctx, name, w)
	switch {
	case err != nil:
		return api.Emptying{}, err
	case s.off && s.hasBegun:
		return api.Emptying{Obstacles: []string{s.to.node.Name + " does not answer"}}, nil
	case s.off:
		return api.Emptying{}, api.Errorf(api.ErrConflict, "start it first; if it never comes back: pmsapp node "+
			"replace "+s.to.node.Name+" NEW", "%s does not answer", s.to.node.Name)
	}
	if err := m.maySwap(ctx, now.State, s); err != nil {
		return api.Emptying{}, err
	}

	// Nothing has changed so far, and nothing is refused from here on.
	if s.needsPool() && !s.isInPlace() {
		if err := m.c.Node.AddPool(ctx, s.to.node, s.path); err != nil {
			return api.Emptying{}, err
		}
		if s, now, err = m.lookAtSwap(ctx, name, w); err != nil || s.needsPool() {
			return api.Emptying{}, err
		}
	}
	if err := m.keepRecord(ctx, record(name, w.Pool)); err != nil {
		return api.Emptying{}, err
	}
	out, err := m.emptyOld(ctx, request, now, s)
	if errors.Is(err, api.ErrConflict) {
		out.Obstacles, err = append(out.Obstacles, err.Error()), nil
	}
	if err != nil || s.needsPool() {
		return out, err
	}
	m.fillNew(ctx, &out, now.State, s)
	return out, nil
}

// lookAtSwap finds out how far the replacement of a pool has come.
func (m *Manager) lookAtSwap(ctx context.Context, name string, w api.ReplacePool) (s swap, now health.Facts, _ error) {
	st := m.c.Cluster.State()
	if err := requests.MayWrite(st, catalog.TogetherSince, "replacing a pool"); err != nil {
		return s, now, err
	}
	old, err := m.poolNamed(name, w.Pool)
	recorded := isRecorded(st, record(name, w.Pool))
	if err != nil && (!recorded || old.node.ID.IsZero() || !errors.Is(err, api.ErrNotFound)) {
		return s, now, err
	}
	_, now, g := m.look(ctx, old, false)
	g.purge = w.Yes
	g.used = m.measure(ctx, now.State, g)
	s, err = newSwap(now.State, g, w.By, recorded)
	return s, now, err
}

// maySwap returns an error if the replacement cannot be finished. It changes nothing.
func (m *Manager) maySwap(ctx context.Context, st *catalog.State, s swap) error {
	if !s.isGone() {
		if _, err := m.c.Node.MayGiveUp(s.node, s.pool); err != nil {
			return err
		}
		if err := s.mayEmpty(st); err != nil {
			return err
		}
	}
	if !s.needsPool() || s.isInPlace() && s.hasBegun {
		return nil
	}
	found, err := m.c.Node.Inspect(ctx, s.to.node, s.path)
	isIt := func(p catalog.Pool) bool { return p.ID == found.Pool }
	switch {
	case err != nil:
		return err
	case slices.ContainsFunc(s.to.node.Pools, isIt):
		return api.Errorf(api.ErrConflict.In("by"), "name the new disk, or put it in first",
			"%s has a pool that %s has already", s.path, s.to.node.Name)
	case !found.Pool.IsZero() && found.Cluster != st.Cluster:
		return api.Errorf(api.ErrConflict.In("by"), "if nobody needs it, run there: pmsapp pool format "+
			say.Word(s.path)+" --wipe", "%s has a pool of another cluster", s.path)
	case found.Free < 0:
		found.Free = found.Size
	}
	return s.fits(s.live(st), found.Free-fullpool.Pool{Size: found.Size}.ForHosts(), s.path, largerDisk)
}

// emptyOld takes the next step to empty the old pool, and removes it when it is empty.
func (m *Manager) emptyOld(ctx context.Context, request string, now health.Facts, s swap) (api.Emptying, error) {
	if s.isGone() {
		_, err := m.commit(ctx, request, s.classCommands(now.State))
		return api.Emptying{Removed: true}, err
	}
	plan, err := planEmptying(now.State, s.giveUp)
	if err != nil {
		return api.Emptying{}, err
	}
	out, err := m.carryOut(ctx, request, now, s.giveUp, plan, s.commands(now.State)...)
	out.Fewer, out.OtherPool = nil, nil // the copies of a dead pool were lost before
	if out.Obstacles = append(out.Obstacles, heldUp(now.State, s.giveUp)...); len(plan.stays) > 0 {
		out.Stays, out.Obstacles = nil, append(out.Obstacles, "no other node has room for "+say.Names(out.Stays))
	}
	if isNeeded := s.addMoves(&out, now.State); err == nil && plan.left == 0 && !isNeeded {
		_, out.Configured, err = m.close(ctx, s.giveUp)
	}
	return out, err
}

// fillNew begins the copies that the new pool is to get, and adds to out how far they are.
func (m *Manager) fillNew(ctx context.Context, out *api.Emptying, st *catalog.State, s swap) {
	c := planCopies(st, s.giveUp, s.to, s.wanted(st))
	later := m.addCopies(ctx, out, s.giveUp, s.to, c, ids.Node{})
	out.Copying = len(c.now)
	if s.path != "" && len(s.room(s.to)) == 0 {
		later, out.Obstacles = later+1, append(out.Obstacles, s.path+" does not work")
	}
	addProgress(out, st, s.giveUp, func(v catalog.Volume, p catalog.Place) bool {
		return s.to.has(p) || !s.broken[p.Pool] && (s.path == "" || isNew(v, p))
	})
	if out.Done = s.isGone() && later+out.Copying == 0 && s.known.Epoch != 0; out.Done {
		out.Fewer = volumesNamed(c.noRoom)
	}
}
