package tracing

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/iotrace"
)

const (
	longWait    = time.Second // requests that have waited for longer when the trace ends are listed
	mostWaiting = 10          // how many of them are listed at most
)

// sizes lists the upper bounds, in bytes, of the buckets into which the report groups requests by their size.
var sizes = []int64{4 << 10, 16 << 10, 64 << 10, 256 << 10, 1 << 20, 8 << 20, 1 << 62}

var kinds = map[iotrace.Kind]string{iotrace.Read: "read", iotrace.Write: "write", iotrace.Flush: "flush"}

// Names resolves the ids of nodes to their names for a report.
type Names struct {
	Self ids.Node                     // the node that serves the volume
	Of   func(ids.Node) (name string) // returns the name of a node
	// Volume returns the name of a volume, or "" if it does not exist any more.
	Volume func(ids.Volume) (name string)
}

// Report turns the raw result of a trace into latency statistics and a summary for the API. The caller must fill in the
// name of the volume.
func Report(r iotrace.Result, n Names) api.Trace {
	out := api.Trace{Node: n.Of(n.Self), Seconds: r.Lasted.Seconds(), Arrived: r.Seen, Summary: []string{},
		Groups: []api.TraceGroup{}, Trips: []api.TraceTrip{}, Waiting: []api.TraceRequest{}}
	groups, waiting := map[group][]request{}, []request(nil)
	for _, rec := range r.Records {
		q := stepsOf(rec, n.Self, r.Lasted)
		switch {
		case q.Aborted:
		case q.answered:
			out.Followed++
			g := groupOf(rec)
			groups[g] = append(groups[g], q)
		case q.took > longWait:
			waiting = append(waiting, q)
		}
	}
	paths := pathsOf(r)
	for node, p := range paths {
		out.Trips = append(out.Trips, api.TraceTrip{Node: n.Of(node), Median: p.usual.Seconds()})
	}
	slices.SortFunc(out.Trips, func(a, b api.TraceTrip) int { return cmp.Compare(a.Node, b.Node) })
	for _, g := range slices.SortedFunc(maps.Keys(groups), func(a, b group) int {
		return cmp.Or(cmp.Compare(total(groups[b]), total(groups[a])), cmp.Compare(a.kind, b.kind),
			cmp.Compare(a.upTo, b.upTo))
	}) {
		out.Groups = append(out.Groups, n.describe(g, groups[g]))
	}
	slices.SortStableFunc(waiting, func(a, b request) int { return cmp.Compare(b.took, a.took) })
	for _, q := range waiting[:min(len(waiting), mostWaiting)] {
		out.Waiting = append(out.Waiting, n.describeRequest(q))
	}
	out.Summary = append(n.summary(groups, waiting, paths), n.neighbours(r.Records)...)
	out.Summary = append(out.Summary, n.losses(paths)...)
	return out
}

// group identifies the requests that share one set of statistics: those of one kind (read, write or flush) in one size
// bucket, whose upper bound is upTo.
type group struct {
	kind iotrace.Kind
	upTo int64
}

func groupOf(r iotrace.Record) group {
	if r.Kind == iotrace.Flush {
		return group{kind: r.Kind}
	}
	i, _ := slices.BinarySearch(sizes, r.Len)
	return group{r.Kind, sizes[i]}
}

// total returns how long all requests took together.
func total(all []request) (sum time.Duration) {
	for _, q := range all {
		sum += q.took
	}
	return sum
}

// percentile returns a quantile of the sorted durations: 0.99 for the parameter share gives the p99. The slice must not
// be empty.
func percentile(sorted []time.Duration, share float64) time.Duration {
	return sorted[int(share*float64(len(sorted)-1)+0.5)]
}

// describe computes the latency statistics of the requests in a group, overall and for each step. There must be at
// least one request.
func (n Names) describe(g group, all []request) api.TraceGroup {
	slices.SortStableFunc(all, func(a, b request) int { return cmp.Compare(a.took, b.took) })
	var took []time.Duration
	each := map[step][]time.Duration{}
	var steps []step // in the order in which they first appear
	for _, q := range all {
		took = append(took, q.took)
		for _, s := range q.spans {
			if each[s.step] == nil {
				steps = append(steps, s.step)
			}
			each[s.step] = append(each[s.step], s.to-s.from)
		}
	}
	share, slow := sharesOf(all), sharesOf(all[len(all)-(len(all)+99)/100:])
	out := api.TraceGroup{Kind: kinds[g.kind], UpTo: g.upTo, Requests: len(all), Median: percentile(took,
		0.5).Seconds(),
		P99: percentile(took, 0.99).Seconds(), Typical: n.describeRequest(all[len(all)/2]),
		Slowest: n.describeRequest(all[len(all)-1])}
	slices.SortStableFunc(steps, func(a, b step) int {
		return cmp.Or(cmp.Compare(slices.Index(inOrder, a.name), slices.Index(inOrder, b.name)),
			cmp.Compare(n.Of(a.node), n.Of(b.node)))
	})
	for _, s := range steps {
		d := append(each[s], make([]time.Duration, len(all)-len(each[s]))...) // 0 where a request did not have the step
		slices.Sort(d)
		out.Steps = append(out.Steps, api.TraceStep{Step: s.name, Node: n.of(s), Median: percentile(d, 0.5).Seconds(),
			P99: percentile(d, 0.99).Seconds(), Share: share[s], SlowShare: slow[s]})
	}
	return out
}

// inOrder lists the steps of a request in the order in which they happen.
var inOrder = []string{data, reservations, order, held, disk, replica, confirm, answer}

// sharesOf returns, for each step, the fraction of the requests' total latency that was spent waiting for that step.
func sharesOf(all []request) map[step]float64 {
	out := map[step]float64{}
	whole := max(total(all), 1)
	for _, q := range all {
		for _, s := range q.waited {
			out[s.step] += float64(s.to-s.from) / float64(whole)
		}
	}
	return out
}

// of returns the name of the node that performs a step, or "" if the step is not tied to a node.
func (n Names) of(s step) string {
	if s.node.IsZero() {
		return ""
	}
	return n.Of(s.node)
}

// describeRequest describes a single request.
func (n Names) describeRequest(q request) api.TraceRequest {
	begun := q.At[iotrace.Arrived]
	out := api.TraceRequest{Kind: kinds[q.Kind], Offset: q.Off, Bytes: q.Len, Initiator: q.Initiator,
		Seconds: q.took.Seconds(), Steps: []api.TraceSpan{}}
	for _, s := range q.spans {
		out.Steps = append(out.Steps, api.TraceSpan{Step: s.name, Node: n.of(s.step), Begin: (s.from - begun).Seconds(),
			End: (s.to - begun).Seconds()})
	}
	return out
}
