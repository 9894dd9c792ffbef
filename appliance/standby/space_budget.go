package standby

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/snapshot"
)

const (
	// maxAllowance is how many bytes of a pool are taken at most before it is asked again.
	maxAllowance = 1 << 30
	// blindAllowance is the same for a pool that has not answered. If it has failed, it soon leaves the in-sync set.
	blindAllowance = 16 << 20
)

// errSpaceBorrowed is returned for work that may fit once the rollbacks that are under way have ended.
var errSpaceBorrowed = errors.New("it waits for the space that the rollback of another volume may need")

// Ledger knows which space is promised to work under way (package ledger).
type Ledger interface {
	Borrow(v catalog.Volume, needs map[ids.Node]int64, check func(borrowed map[ids.Node]int64) error) (func(), error)
	Borrowed(ids.Pool) int64
}

// spaceBudget lets the copies that run at the same time take free space without asking the pools for each write. It is
// safe for concurrent use.
type spaceBudget struct {
	ledger Ledger

	mu   sync.Mutex              // guards the field below
	left map[catalog.Place]int64 // how many bytes may be taken before the pools are asked again
}

// tryTake takes bytes from the allowance of some pools, and reports whether each had enough.
func (b *spaceBudget) tryTake(places []catalog.Place, bytes int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()

	if slices.ContainsFunc(places, func(p catalog.Place) bool { return b.left[p] <= bytes }) {
		return false
	}

	for _, p := range places {
		b.left[p] -= bytes
	}

	return true
}

// renew takes bytes from some pools, and gives them a new allowance. It fails unless each keeps the reserve. The
// error is block.ErrNoSpace, or errSpaceBorrowed while a rollback holds some of the space.
func (b *spaceBudget) renew(pools []Pool, reserve int, places []catalog.Place, bytes int64) (full catalog.Place,
	_ error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if b.left == nil {
		b.left = map[catalog.Place]int64{}
	}

	for _, place := range places {
		pool, hasAnswered := find(pools, func(p Pool) bool { return p.Place == place })
		if !hasAnswered {
			b.left[place] = blindAllowance
			continue
		}

		// Only a part is allowed, because the writes that other copies have in flight do not show yet.
		borrowed := b.ledger.Borrowed(place.Pool)
		spare := pool.spare(reserve) - borrowed - bytes
		b.left[place] = min(spare/copyWorkers/2, maxAllowance)

		switch {
		case spare < 0 && borrowed > 0:
			return place, errSpaceBorrowed
		case spare < 0:
			return place, block.ErrNoSpace
		}
	}

	return catalog.Place{}, nil
}

// forgetAllowances makes the next copy ask the pools.
func (b *spaceBudget) forgetAllowances() {
	b.mu.Lock()
	defer b.mu.Unlock()

	clear(b.left)
}

// setAsideFor keeps the space of a rollback in place from all other work, until release is called. A rollback that does
// not free space has to leave the reserve. The error is block.ErrNoSpace or errSpaceBorrowed.
func (b *spaceBudget) setAsideFor(v catalog.Volume, members []snapshot.MemberSpace, reserve int) (release func(),
	full ids.Node, err error) {
	needs := map[ids.Node]int64{}
	for _, member := range members {
		needs[member.Node] = member.Needs
	}

	release, err = b.ledger.Borrow(v, needs, func(borrowed map[ids.Node]int64) error {
		for _, member := range members {
			full = member.Node
			if !fitsAbove(member, reserve) {
				return block.ErrNoSpace
			}

			member.Free -= borrowed[member.Node]
			if member.Needs > 0 && !fitsAbove(member, reserve) {
				return errSpaceBorrowed
			}
		}

		return nil
	})
	if err != nil {
		return nil, full, err
	}

	b.forgetAllowances()

	return release, ids.Node{}, nil
}

func fitsAbove(member snapshot.MemberSpace, reserve int) bool {
	spare := Pool{Size: member.Size, Free: member.Free}.spare(reserve)
	return member.Lacks() == 0 && member.Growth <= max(spare, 0)
}

// takeSpace returns errReserve or errSpaceBorrowed unless the volume may take so many more bytes in each of its pools.
func (c *copier) takeSpace(ctx context.Context, bytes int64) error {
	st := c.m.state()
	places := st.Volumes[c.v.ID].InSync
	if c.m.space.tryTake(places, bytes) {
		return nil
	}

	c.writer.Wait() // The pools are to show what this copy has written.

	reserve := reserveOf(st)
	full, err := c.m.space.renew(c.m.cfg.Node.Pools(ctx), reserve, places, bytes)
	if errors.Is(err, block.ErrNoSpace) {
		return c.m.reserveError(ctx, full, bytes, reserve)
	}

	return err
}

// takeSpaceToWrite takes the most that a write can need: its own bytes or those that it replaces, and a unit of the
// pool if it is the stream's first write to that.
func (c *copier) takeSpaceToWrite(ctx context.Context, off, n int64) error {
	cost := n
	if end := off + n; end > c.unitEnd || off < c.unitEnd-allocationUnit {
		cost += allocationUnit
		c.unitEnd = (end + allocationUnit - 1) / allocationUnit * allocationUnit
	}

	return c.takeSpace(ctx, cost)
}
