package history

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// These are the names of the RPC calls between nodes.
const (
	AskSample calls.Method[map[ids.Node]uint64, Sample] = "history-sample" // handled by Recorder.Sample
	AskFrames calls.Method[[]byte, [][]byte]            = "history-frames" // handled by Recorder.Frames
	AskPoints calls.Method[Query, api.History]          = "history-points" // handled by Recorder.Points
)

// otherStorageNodes returns the other storage nodes, always in the same order.
func (k *Recorder) otherStorageNodes() (all []ids.Node) {
	for _, n := range k.Cluster.State().NodesByName() {
		if !n.Witness && n.ID != k.Cluster.Self() {
			all = append(all, n.ID)
		}
	}
	return all
}

// Sample is what a node has measured since it was last asked.
type Sample struct {
	Serial  uint64 `json:"serial"` // the number of its newest sample
	Records []byte `json:"records"`
}

// publishSample stores a new sample of this node in memory, where other nodes can fetch it (Recorder.Sample).
func (k *Recorder) publishSample(r records) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.latest = [2]records{k.latest[1], r}
	k.serial++
}

// Sample returns this node's new samples to another node. The parameter seen has, for each node, the serial number of
// the last sample that the caller got from it. If the clocks differ, the caller may ask twice within one sampling
// interval of this node, and not at all in the next. With the serial number this node avoids sending a sample twice,
// and merges two samples into one response if the caller has missed one.
func (k *Recorder) Sample(_ context.Context, seen map[ids.Node]uint64) (Sample, error) {
	k.mu.Lock()
	latest, out := k.latest, Sample{Serial: k.serial}
	k.mu.Unlock()
	switch out.Serial - seen[k.Cluster.Self()] {
	case 0:
	case 2:
		both := table{}
		for subject, f := range slices.Concat(latest[0], latest[1]).all() {
			both.add(subject, f)
		}
		out.Records = both.records()
	default:
		out.Records = latest[1]
	}
	return out, nil
}

// mergeSamples fetches the samples of the other storage nodes, and merges them with this node's sample s into a frame.
// It returns no frame if the leader does not respond, because the frame would wrongly show that hosts were idle.
func (k *Recorder) mergeSamples(ctx context.Context, s sample) (f frame, ok bool) {
	reported, _ := calls.CallAll(ctx, k.Cluster, requestTimeout, k.otherStorageNodes(), AskSample,
		k.lastSerials)
	f = frame{cluster: k.Cluster.ID(), ring: hour, Step: s.step, Weight: followerWeight, samples: 1}
	k.lastSerials = make(map[ids.Node]uint64, len(reported))
	for node, theirs := range reported {
		k.lastSerials[node] = theirs.Serial
		s.figures.addNode(theirs.Records)
		f.Weight += followerWeight
	}
	if leader := k.Cluster.ServingLeader(); !leader.IsZero() {
		if _, answered := reported[leader]; !answered && leader != k.Cluster.Self() {
			return frame{}, false
		}
		f.Weight += leaderWeight - followerWeight
	}
	f.records = s.figures.records()
	return f, true
}

// maxFetchBytes is how many bytes of history one call of fetchMissingFrames gets from another node. The history is
// stored on the same disk as the catalog, and this limit keeps a new node from loading that disk. At this rate a new
// node has the history of 1,000 volumes after about six minutes.
const maxFetchBytes = 2 << 20

// fetchMissingFrames asks one other node for the frames that this one lacks. The parameter round selects the node to
// ask, so that successive calls go round-robin through the storage nodes.
func (k *Recorder) fetchMissingFrames(ctx context.Context, round int) (frames []frame) {
	others := k.otherStorageNodes()
	var have []byte
	if len(others) == 0 || k.failing.Load() || k.withStore(ctx, func(s *store) { have = s.index.bytes() }) != nil {
		return nil
	}
	node := others[round%len(others)]
	reported, _ := calls.CallAll(ctx, k.Cluster, 2*requestTimeout, []ids.Node{node}, AskFrames, have)
	for _, b := range reported[node] {
		if f, err := parseFrame(b); err == nil {
			frames = append(frames, f)
		}
	}
	return frames
}

// Frames returns the frames that another node lacks, or of which it has a less complete version. The parameter named
// have is that node's encoded index, which says which frames it stores.
func (k *Recorder) Frames(ctx context.Context, have []byte) (frames [][]byte, err error) {
	other, err := parseIndex(have)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	err = k.withStore(ctx, func(s *store) {
		length, began := 0, time.Now()
		for _, w := range s.index.betterThan(other, k.Now()) {
			if length >= maxFetchBytes || time.Since(began) > requestTimeout/2 {
				return
			}
			if f, found := s.read(w.ring, w.step); found {
				frames, length = append(frames, f.bytes()), length+len(f.records)
			}
		}
	})
	return frames, err
}

// bytes encodes the index for another node: the interval number (Step) and the completeness (Weight) of the frame in
// each slot, as varints.
func (x index) bytes() (b []byte) {
	for _, e := range slices.Concat(x[:]...) {
		b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(e.Step)), uint64(e.Weight))
	}
	return b
}

func parseIndex(b []byte) (index, error) {
	x := newIndex()
	for _, places := range x {
		for i := range places {
			step, n := binary.Uvarint(b)
			weight, m := binary.Uvarint(b[max(n, 0):])
			if n <= 0 || m <= 0 {
				return index{}, errors.New("the index of the history is cut off")
			}
			places[i], b = entry{Step: int64(step), Weight: uint32(weight)}, b[n+m:]
		}
	}
	return x, nil
}
