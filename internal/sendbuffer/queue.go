package sendbuffer

import (
	"iter"
	"net"
	"slices"

	"github.com/pmsapp/pmsapp/internal/ioloop"
)

// maxInOrder is how many bytes of responses go as one batch, in the order of their completion, while the buffer is not
// limited. So a connection that keeps up with its responses never sorts any.
const maxInOrder = 2 << 20

// Order says which other responses a response may pass, or be passed by.
type Order uint8

const (
	Unordered Order = iota
	Trailing        // it follows all earlier responses
	Fence           // it follows all earlier responses, and precedes all later ones
)

// Response is what a Queue has to know about a response.
type Response struct {
	Flow  uint64 // its volume or file
	Bytes int    // of data
	Order Order
}

func (r Response) isLong() bool { return r.Bytes > ioloop.MaxSmall }

// Queue decides in which order a server sends the responses of a connection that several volumes or files share.
// Unordered responses without data go first, and keep their order among themselves. Short and long data get equal
// shares of the link, and within each of the two so does each flow. It is not safe for concurrent use.
type Queue[T any] struct {
	describe func(*T) Response
	cut      func(whole *T, end int) T
	limit    meteredLimit
	previous Response // the latest one

	waiting     int    // the number of responses in the lists below
	arrivals    uint64 // the number of the latest response that was put there
	prompt      []entry[T]
	short, long lane[T]
	trailing    []entry[T] // only the last one can be a fence
	fenced      []entry[T] // what has come after that fence
}

// entry is a response that waits.
type entry[T any] struct {
	Response
	value  T
	number uint64 // in the order of arrival
	tag    uint64 // its finish tag, in a lane
	sent   int    // bytes that have gone as pieces
}

// NewQueue returns the Queue of a connection. If the protocol allows other responses within a long one, cut returns the
// piece of it that follows the previous piece and ends at an offset; the response itself then stands for the rest.
// Otherwise cut is nil.
func NewQueue[T any](c net.Conn, describe func(*T) Response, cut func(whole *T, end int) T) Queue[T] {
	return Queue[T]{describe: describe, cut: cut, limit: meter(c)}
}

// Len returns how many responses wait for a later batch.
func (q *Queue[T]) Len() int { return q.waiting }

// IsLimited reports whether the link is shared and slow, so that the connection takes only a little at a time.
func (q *Queue[T]) IsLimited() bool { return q.limit.IsOn() }

// Next takes the responses that were completed since the last call, and returns the next batch in the same slice. The
// batch is empty only if no response is left.
func (q *Queue[T]) Next(completed []T) (batch []T) {
	if len(completed) == 0 && q.waiting == 0 {
		return completed
	}

	bytes, most := q.observe(completed), maxInOrder
	if q.limit.IsOn() {
		most = PieceLen
	}
	if q.waiting == 0 && bytes <= most {
		return completed
	}

	for i := range completed {
		q.waiting++
		q.arrivals++
		q.admit(entry[T]{Response: q.describe(&completed[i]), value: completed[i], number: q.arrivals})
	}
	clear(completed)

	batch = completed[:0]
	for len(batch) == 0 { // a lane may have to pay for an earlier response that was longer than a batch
		batch = q.appendBatch(batch)
	}
	return batch
}

// observe adjusts the limit, and returns how many bytes of data some responses have.
func (q *Queue[T]) observe(completed []T) (bytes int) {
	isShared := false
	for i := range completed {
		r := q.describe(&completed[i])
		if r.isLong() != q.previous.isLong() || r.Flow != q.previous.Flow && r.Bytes+q.previous.Bytes > 0 {
			isShared = true
		}
		q.previous = r
		bytes += r.Bytes
	}

	q.limit.note(bytes, isShared, q.waiting > 0)
	return bytes
}

func (q *Queue[T]) admit(e entry[T]) {
	switch n := len(q.trailing); {
	case n > 0 && q.trailing[n-1].Order == Fence:
		q.fenced = append(q.fenced, e)
	case e.Order != Unordered:
		q.trailing = append(q.trailing, e)
	case e.Bytes == 0:
		q.prompt = append(q.prompt, e)
	case e.isLong():
		q.long.push(e)
	default:
		q.short.push(e)
	}
}

// appendBatch gives each list one turn.
func (q *Queue[T]) appendBatch(batch []T) []T {
	for i := range q.prompt {
		batch = append(batch, q.prompt[i].value)
	}
	q.waiting -= len(q.prompt)
	q.prompt = slices.Delete(q.prompt, 0, len(q.prompt))

	batch = q.appendTurn(q.appendTurn(batch, &q.short), &q.long)

	if len(q.trailing) == 0 || q.short.hasBefore(q.trailing[0].number) || q.long.hasBefore(q.trailing[0].number) {
		return batch
	}
	e := q.trailing[0]
	q.trailing = slices.Delete(q.trailing, 0, 1)
	q.waiting--

	if e.Order == Fence {
		later := q.fenced
		q.fenced = nil
		for _, e := range later {
			q.admit(e)
		}
	}
	return append(batch, e.value)
}

// appendTurn appends what a lane may send in one turn.
func (q *Queue[T]) appendTurn(batch []T, l *lane[T]) []T {
	budget, n := q.limit.BatchLen(), 0
	for l.credit = min(l.credit+budget, budget); l.credit > 0 && n < len(l.entries); {
		e := &l.entries[n]
		l.clock = e.tag

		if left := e.Bytes - e.sent; left <= budget || q.cut == nil {
			batch = append(batch, e.value)
			l.credit -= left
			n++
		} else {
			e.sent += budget
			batch = append(batch, q.cut(&e.value, e.sent))
			l.credit -= budget
		}
	}

	q.waiting -= n
	l.entries = slices.Delete(l.entries, 0, n)
	return batch
}

// All returns the responses that wait, in any order.
func (q *Queue[T]) All() iter.Seq[*T] {
	return func(yield func(*T) bool) {
		for _, list := range [][]entry[T]{q.prompt, q.short.entries, q.long.entries, q.trailing, q.fenced} {
			for i := range list {
				if !yield(&list[i].value) {
					return
				}
			}
		}
	}
}

// Clear drops the responses that wait.
func (q *Queue[T]) Clear() {
	q.waiting, q.prompt, q.short, q.long, q.trailing, q.fenced = 0, nil, lane[T]{}, lane[T]{}, nil, nil
}
