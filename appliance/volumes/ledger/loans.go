package ledger

import (
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/spaceclaim"
)

// A standby rolls volumes back in place. That takes space for a while and frees it again, and it lasts only as long as
// its call. So the catalog does not record it, and its claim does not shrink with its progress.

// loan is the space that one such rollback may need in each pool.
type loan struct {
	volume string
	bytes  map[ids.Pool]int64
}

// Borrow reserves space for a standby's rollback of a volume, in each pool that has an in-sync replica of it. The map
// needs says how many bytes the rollback may take on each node. The space stays reserved until release is called.
//
// Borrow first calls check with the bytes that other rollbacks have borrowed in the same pools, also by node. If check
// returns an error, Borrow reserves nothing and returns that error. The ledger is locked while check runs, so check
// must neither block nor call the ledger.
func (l *Ledger) Borrow(v catalog.Volume, needs map[ids.Node]int64, check func(borrowed map[ids.Node]int64) error) (
	release func(), _ error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	all := spaceclaim.Claims{}
	l.addLoans(all)

	borrowed := map[ids.Node]int64{}
	next := &loan{volume: v.Name, bytes: map[ids.Pool]int64{}}

	for _, place := range v.InSync {
		borrowed[place.Node] = all[place.Pool].Bytes
		next.bytes[place.Pool] = needs[place.Node]
	}

	if err := check(borrowed); err != nil {
		return nil, err
	}

	l.loans[next] = true

	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()

		delete(l.loans, next)
	}, nil
}

// Borrowed returns how many bytes of a pool are borrowed.
func (l *Ledger) Borrowed(pool ids.Pool) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()

	all := spaceclaim.Claims{}
	l.addLoans(all)

	return all[pool].Bytes
}

func (l *Ledger) hasLoans() bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	return len(l.loans) > 0
}

// addLoans adds all loans to some claims. They go before any other work. The caller holds the lock.
func (l *Ledger) addLoans(claims spaceclaim.Claims) {
	for loan := range l.loans {
		for pool, bytes := range loan.bytes {
			claims.Add(pool, loan.volume, bytes)
		}
	}
}
