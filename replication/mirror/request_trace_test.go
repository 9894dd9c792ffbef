package mirror

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/iotrace"
)

// TestTrace: a trace has the times at which a request could begin, at which each node was called and has answered, and
// at which the result was known. The times are exact, because the clock of the test is virtual.
func TestTrace(t *testing.T) {
	const ms = time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(8<<20, 2, 2)
		c.nodes[node(1)].delay, c.nodes[node(2)].delay = 2*ms, 5*ms
		m := open(t, c, nil)
		if err := do(m, block.Write, 0, make([]byte, 4096)); err != nil { // the volume is open when it ends
			t.Fatal(err)
		}
		tr := iotrace.New()
		if !m.StartTrace(tr, true) || m.StartTrace(iotrace.New(), true) {
			t.Fatal("there is one trace at a time")
		}
		time.Sleep(10 * ms)
		ended := make(chan struct{}, 2)
		for range 2 { // the second write has to wait for the first one
			m.Submit(&block.Request{Op: block.Write, Len: 4096, Data: make([]byte, 4096),
				Done: func(*block.Request) { ended <- struct{}{} }})
		}
		<-ended
		<-ended
		if err := do(m, block.Read, 0, make([]byte, 4096)); err != nil {
			t.Fatal(err)
		}
		m.StopTrace()
		if err := do(m, block.Write, 0, make([]byte, 4096)); err != nil {
			t.Fatal(err)
		}
		r := tr.End()
		write := func(arrived, started time.Duration) iotrace.Record {
			x := iotrace.Record{Kind: iotrace.Write, Len: 4096, Calls: []iotrace.Call{
				{Node: node(1), Sent: started, Answered: started + 2*ms},
				{Node: node(2), Sent: started, Answered: started + 5*ms}}}
			x.At[iotrace.Arrived], x.At[iotrace.Submitted], x.At[iotrace.Started] = arrived, arrived, started
			x.At[iotrace.Completed], x.At[iotrace.Answered] = started+5*ms, started+5*ms
			return x
		}
		read := iotrace.Record{Kind: iotrace.Read, Len: 4096, Calls: []iotrace.Call{
			{Node: node(1), Sent: 20 * ms, Answered: 22 * ms},
			{Node: node(2), Confirm: true, Sent: 20 * ms, Answered: 25 * ms}}}
		read.At[iotrace.Arrived], read.At[iotrace.Submitted], read.At[iotrace.Started] = 20*ms, 20*ms, 20*ms
		read.At[iotrace.Completed], read.At[iotrace.Answered] = 25*ms, 25*ms
		want := []iotrace.Record{write(10*ms, 10*ms), write(10*ms, 15*ms), read}
		if d := cmp.Diff(want, r.Records); d != "" {
			t.Error(d)
		}
		if trips := r.Trips[node(2)]; len(trips) != 1 || trips[0] != 5*ms || len(r.Trips) != 1 {
			t.Errorf("the messages to other nodes took %v", r.Trips)
		}
		m.Close(nil)
	})
}
