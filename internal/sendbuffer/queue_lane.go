package sendbuffer

import "slices"

// lane has the waiting responses of one size class. Its flows share it by self-clocked fair queueing. A connection has
// at most a few hundred responses, so a sorted slice is enough.
type lane[T any] struct {
	entries []entry[T] // by their tags
	clock   uint64     // the tag of the latest response that was begun; so a new one never passes that
	credit  int        // how many bytes are left of its turn; below 0 if its last response was longer
}

// push adds a response behind the earlier ones of its flow.
func (l *lane[T]) push(e entry[T]) {
	e.tag = l.clock
	for _, v := range slices.Backward(l.entries) {
		if v.Flow == e.Flow {
			e.tag = v.tag
			break
		}
	}
	e.tag += uint64(e.Bytes)

	at := len(l.entries)
	for at > 0 && l.entries[at-1].tag > e.tag {
		at--
	}
	l.entries = slices.Insert(l.entries, at, e)
}

// hasBefore reports whether a response waits that has arrived before the one with a number.
func (l *lane[T]) hasBefore(number uint64) bool {
	for i := range l.entries {
		if l.entries[i].number < number {
			return true
		}
	}
	return false
}
