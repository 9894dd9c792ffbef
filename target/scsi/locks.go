package scsi

import (
	"bytes"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/outcome"
)

// outcomeLife is how long outcomes of earlier epochs are kept, and how long those of this epoch are kept if their
// host has not acknowledged the answer. It is longer than any host goes on repeating a command.
const outcomeLife = 2 * time.Minute

// locks orders the COMPARE AND WRITE commands of a unit under one epoch, and keeps track of their recorded outcomes
// (invariant 18, locks are exactly once). Hosts use these commands for their locks.
type locks struct {
	keeper Keeper
	expiry *time.Timer // calls expire

	mu    sync.Mutex // guards the fields below; not held during calls outside this type
	ended bool       // the unit is not served under these locks any more
	// commands in progress, or waiting for an earlier one whose range overlaps theirs; oldest first
	inProgress []*lock
	earlier    []outcome.Outcome // recorded before the unit got its device; recall uses each of them at most once
	// recorded under this epoch, while it is not certain that the host knows the outcome; oldest first
	open      []opened
	noting    bool              // a call of Keeper.Note is in progress
	add       []*lock           // commands whose outcome is to be recorded next
	drop      []outcome.Outcome // outcomes to be deleted next
	onDropped []func(error)     // called when the outcomes in drop are deleted
}

// opened is a recorded outcome that its host may not know.
type opened struct {
	outcome.Outcome
	since time.Time
	by    *hearer
}

func newLocks(k Keeper) *locks {
	l := &locks{keeper: k, earlier: k.Outcomes()}
	if len(l.earlier) > 0 {
		l.expiry = time.AfterFunc(outcomeLife, l.expire)
	}
	return l
}

// close stops the timer, and all changes to the records for which no command waits.
func (l *locks) close() {
	if l == nil {
		return
	}
	if l.expiry != nil {
		l.expiry.Stop()
	}
	l.mu.Lock()
	l.ended = true
	l.mu.Unlock()
}

// lives tells whether the unit is still served under these locks.
func (l *locks) lives() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.ended
}

// expire deletes the outcomes of earlier epochs, because no host repeats those commands any more.
func (l *locks) expire() {
	l.mu.Lock()
	if !l.ended {
		l.drop = append(l.drop, l.earlier...)
		l.earlier = nil
	}
	l.mu.Unlock()
	l.note()
}

// enter lets k begin, at once or when the earlier commands whose range overlaps its range have ended.
func (l *locks) enter(k *lock) {
	l.mu.Lock()
	free := !slices.ContainsFunc(l.inProgress, func(o *lock) bool { return o.out.Overlaps(k.out) })
	l.inProgress = append(l.inProgress, k)
	l.mu.Unlock()
	if free {
		k.read()
	}
}

// leave removes k, and lets the commands begin that waited only for k.
func (l *locks) leave(k *lock) {
	l.mu.Lock()
	i := slices.Index(l.inProgress, k)
	l.inProgress = slices.Delete(l.inProgress, i, i+1)
	var free []*lock
	for j := i; j < len(l.inProgress); j++ {
		w := l.inProgress[j]
		// w waited for k. If it also overlaps another earlier command, it goes on waiting.
		if w.out.Overlaps(k.out) && !slices.ContainsFunc(l.inProgress[:j], func(o *lock) bool {
			return o.out.Overlaps(w.out)
		}) {
			free = append(free, w)
		}
	}
	l.mu.Unlock()
	for _, w := range free {
		w.read()
	}
}

// recall tells whether this very command was already carried out without its host getting the answer. That may have
// been under an earlier epoch. Under this epoch it can happen if the command was aborted, answered with BUSY, or its
// session has ended. For each record recall returns true only once.
func (l *locks) recall(k *lock) bool {
	l.mu.Lock()
	if i := slices.Index(l.earlier, k.out); i >= 0 {
		l.earlier = slices.Delete(l.earlier, i, i+1)
		l.open = append(l.open, opened{k.out, time.Now(), k.hearer})
		l.mu.Unlock()
		return true
	}
	i := slices.IndexFunc(l.open, func(x opened) bool {
		return x.Outcome == k.out && time.Since(x.since) < outcomeLife
	})
	if i < 0 {
		l.mu.Unlock()
		return false
	}
	by := l.open[i].by
	l.mu.Unlock()
	if !by.neverHears() {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	i = slices.IndexFunc(l.open, func(x opened) bool { return x.by == by })
	if i < 0 {
		return false
	}
	l.open = append(slices.Delete(l.open, i, i+1), opened{k.out, time.Now(), k.hearer})
	return true
}

// record commits the outcome of k, and then calls k.recorded.
func (l *locks) record(k *lock) {
	l.mu.Lock()
	l.add = append(l.add, k)
	overlaps := func(o outcome.Outcome) bool { return o.Overlaps(k.out) }
	l.earlier = slices.DeleteFunc(l.earlier, overlaps) // The new record replaces them.
	l.open = slices.DeleteFunc(l.open, func(o opened) bool { return overlaps(o.Outcome) })
	l.open = append(l.open, opened{k.out, time.Now(), k.hearer})
	l.open = l.open[max(0, len(l.open)-outcome.Max):] // The catalog keeps no more than that.
	for len(l.open) > 0 && time.Since(l.open[0].since) > outcomeLife {
		l.drop = append(l.drop, l.open[0].Outcome)
		l.open = l.open[1:]
	}
	l.mu.Unlock()
	l.note()
}

// forget deletes the record of an outcome that its host knows. done, if not nil, is called when that is committed.
func (l *locks) forget(o outcome.Outcome, done func(error)) {
	l.mu.Lock()
	i := slices.IndexFunc(l.open, func(x opened) bool { return x.Outcome == o })
	if i < 0 && done == nil { // A newer command has replaced the record.
		l.mu.Unlock()
		return
	}
	if i >= 0 {
		l.open = slices.Delete(l.open, i, i+1)
	}
	l.drop = append(l.drop, o)
	if done != nil {
		l.onDropped = append(l.onDropped, done)
	}
	l.mu.Unlock()
	l.note()
}

// note passes all waiting records and deletions to the keeper at once, unless a call is already in progress.
func (l *locks) note() {
	l.mu.Lock()
	if l.noting || l.ended && len(l.add) == 0 && len(l.onDropped) == 0 || len(l.add) == 0 && len(l.drop) == 0 {
		l.mu.Unlock()
		return
	}
	l.noting = true
	n := min(len(l.add), outcome.Max)
	add := l.add[:n:n]
	l.add = l.add[n:]
	drop, told := l.drop[:min(len(l.drop), outcome.Max)], l.onDropped
	if l.drop = l.drop[len(drop):]; len(l.drop) > 0 {
		told = nil // Some of the deletions for which these callers wait may be in the next call.
	} else {
		l.onDropped = nil
	}
	l.mu.Unlock()
	list := make([]outcome.Outcome, len(add))
	for i, k := range add {
		list[i] = k.out
	}
	l.keeper.Note(list, drop, l.lives, func(err error) {
		l.mu.Lock()
		l.noting = false
		l.mu.Unlock()
		for _, k := range add {
			k.recorded(err)
		}
		for _, f := range told {
			f(err)
		}
		l.note()
	})
}

// differs returns the offset of the first byte that differs, or -1.
func differs(a, b []byte) int {
	if bytes.Equal(a, b) {
		return -1
	}
	for i := range a {
		if a[i] != b[i] {
			return i
		}
	}
	return -1
}
