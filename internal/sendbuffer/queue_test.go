package sendbuffer

import (
	"math/rand/v2"
	"testing"
)

// message is a response, or with end > 0 a piece of it.
type message struct {
	Response
	number, end int
}

// slowQueue returns a Queue whose buffer is limited.
func slowQueue(cuts bool) *Queue[message] {
	q := NewQueue(nil, func(m *message) Response { return m.Response }, nil)
	q.limit.isOn = true
	if cuts {
		q.cut = func(m *message, end int) message { return message{m.Response, m.number, end} }
	}
	return &q
}

func TestFewResponsesKeepTheirOrder(t *testing.T) {
	q := NewQueue(nil, func(m *message) Response { return m.Response }, nil)

	batch := q.Next([]message{{Flow: 1, Bytes: 1 << 20}, {number: 1}})

	if len(batch) != 2 || batch[1].number != 1 || q.Len() != 0 {
		t.Errorf("the batch is %v, expected both responses in their order", batch)
	}
}

// TestQueueKeepsItsPromises sends random responses, and checks each one that leaves against those that still wait.
func TestQueueKeepsItsPromises(t *testing.T) {
	for seed := range uint64(40) {
		r, q := rand.New(rand.NewPCG(seed, 1)), slowQueue(seed%2 == 0)
		waiting := map[int]message{} // end is that of the last piece
		for n := 0; n < 300 || len(waiting) > 0; {
			var completed []message
			for ; n < 300 && r.IntN(3) > 0; n++ {
				m := message{number: n, Flow: r.Uint64N(3),
					Bytes: []int{0, 4096, 64 << 10, 200 << 10, 1 << 20}[r.IntN(5)]}
				if r.IntN(10) == 0 {
					m.Order = Trailing + Order(r.IntN(2))
				}
				completed, waiting[n] = append(completed, m), m
			}

			batch := q.Next(completed)
			if len(batch) == 0 && len(waiting) > 0 {
				t.Fatalf("seed %d: the batch is empty, expected some of %d responses", seed, len(waiting))
			}
			for _, m := range batch {
				checkDeparture(t, waiting, m)
			}

			listed := 0
			for range q.All() {
				listed++
			}
			if q.Len() != len(waiting) || listed != len(waiting) {
				t.Fatalf("seed %d: %d responses are counted and %d listed, expected %d", seed, q.Len(), listed,
					len(waiting))
			}
		}
	}
}

func checkDeparture(t *testing.T, waiting map[int]message, m message) {
	t.Helper()
	if before, ok := waiting[m.number]; !ok || m.end > 0 && (m.end <= before.end || m.end >= m.Bytes) {
		t.Fatalf("%+v leaves after %+v, expected each byte once", m, before)
	}

	for _, earlier := range waiting {
		isAlike := earlier.Bytes == m.Bytes && (m.Bytes == 0 || earlier.Flow == m.Flow) && earlier.Order == Unordered
		if earlier.number < m.number && (m.Order != Unordered || earlier.Order == Fence || isAlike) {
			t.Fatalf("%+v has passed %+v, expected it to wait", m, earlier)
		}
	}

	waiting[m.number] = m
	if m.end == 0 {
		delete(waiting, m.number)
	}
}

// TestFlowsGetEqualShares: neither the size nor the depth of its reads gives a flow more of the link.
func TestFlowsGetEqualShares(t *testing.T) {
	for _, cuts := range []bool{false, true} {
		for _, other := range []struct{ bytes, depth int }{{1 << 20, 2}, {128 << 10, 16}, {32 << 10, 64}} {
			var completed []message
			for i := range 32 + other.depth {
				r := Response{Flow: 0, Bytes: 1 << 20}
				if i >= 32 {
					r = Response{Flow: 1, Bytes: other.bytes}
				}
				completed = append(completed, message{Response: r})
			}

			var sent [2]int
			for q := slowQueue(cuts); sent[0]+sent[1] < 200<<20; {
				batch := q.Next(completed)
				completed = nil
				for _, m := range batch {
					if m.end == 0 {
						sent[m.Flow] += m.Bytes
						completed = append(completed, m)
					}
				}
			}

			if share := 100 * sent[1] / (sent[0] + sent[1]); share < 47 || share > 53 {
				t.Errorf("%+v got %d %% beside 1 MiB at depth 32, expected half (with pieces: %v)", other, share, cuts)
			}
		}
	}
}
