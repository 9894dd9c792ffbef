package main

import (
	"context"
	"errors"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/bench/load"
)

// scene is a row of the neighbours' table.
type scene struct {
	name    string
	arrange func(*site, context.Context) (trial, error)
	isLong  bool // it lasts long enough for a replica to be removed as slow
}

// deepRead has more bytes in flight than a connection may have in the memory of a node.
var deepRead = load.Case{Bytes: 1 << 20, Depth: 64}

var scenes = []scene{
	{name: "writes alone", arrange: func(s *site, ctx context.Context) (trial, error) {
		t, err := s.writes(ctx)
		return trial{copy: t.copy, bare: t.bare}, err
	}},
	{name: "writes to another volume", arrange: (*site).writes, isLong: true},
	{name: "compressed writes", arrange: (*site).compressedWrites},
	{name: "a resync", arrange: (*site).resync},
	{name: "reads from the other node", arrange: (*site).remoteReads},
	{name: "reads of 256 KiB, without a link", arrange: func(s *site, _ context.Context) (trial, error) {
		copied := s.open(s.lun, s.leader, s.portal)
		return trial{copy: copyOn(copied, load.Case{Bytes: 256 << 10, Depth: 8}),
			quiet: s.open(s.quiet, s.leader, s.portal)}, nil
	}},
	{name: "same session: reads", arrange: inSession(largeRead)},
	{name: "same session: reads at depth 64", arrange: inSession(deepRead)},
	{name: "same session: writes", arrange: inSession(largeWrite)},
	{name: "same relay: reads", arrange: inRelay(largeRead)},
	{name: "same relay: reads of a slow host", arrange: (*site).slowHostAtRelay},
	{name: "same relay: writes", arrange: inRelay(largeWrite)},
	{name: "same NFS connection: reads", arrange: inMount(largeRead)},
	{name: "same NFS connection: reads at depth 64", arrange: inMount(deepRead)},
	{name: "same NFS connection: writes", arrange: inMount(largeWrite)},
	{name: "writes through the bypass", arrange: (*site).bypassed},
	{name: "writes after the bypass has ended", arrange: (*site).moved},
}

// writes has all hosts on the leader's machine, so they share only the link to the follower.
func (s *site) writes(ctx context.Context) (trial, error) {
	leased := s.open(s.leased, s.leader, s.homePortal(s.leader))
	_, err := leased.Run(ctx, smallWrite, time.Millisecond) // the lease is for the connection that wrote last

	return trial{copy: copyOn(s.open(s.lun, s.leader, s.portal), largeWrite), leased: leased,
		quiet: s.open(s.quiet, s.leader, s.portal), bare: echo{s.leader, s.follower}}, err
}

// compressedWrites is like writes, but the neighbour writes files, and the link may compress them.
func (s *site) compressedWrites(ctx context.Context) (t trial, err error) {
	d := s.open(s.lun, s.leader, s.portal)
	if d.Content, err = guestFiles(d.Size); err != nil {
		return t, err
	}
	if err := s.compressGuests(ctx, true); err != nil {
		return t, err
	}
	s.undo = append(s.undo, func() error { return s.compressGuests(ctx, false) })

	t, err = s.writes(ctx)
	t.copy = copyOn(d, largeWrite)
	return t, err
}

// resync gives a second replica to a volume that is large enough to keep the link full.
func (s *site) resync(ctx context.Context) (trial, error) {
	const name = "resynced"
	size := (int64(s.link.Rate/8*s.length.Seconds())>>20 + 1) << 20
	d, err := s.create(ctx, name, size, s.nameOf(s.leader))
	if err != nil {
		return trial{}, err
	}
	if _, err := s.open(d, s.leader, s.portal).Run(ctx, largeWrite, 0); err != nil {
		return trial{}, err
	}

	t, err := s.writes(ctx)
	t.copy = func(ctx context.Context, _ time.Duration) (float64, error) {
		began := time.Now()
		_, err := s.cluster.Client().AddReplica(ctx, name, api.NewReplica{Node: s.nameOf(s.follower),
			OverSubscribe: true})
		if err != nil {
			return 0, err
		}
		time.Sleep(s.length) // the status is costly
		_, err = s.awaitStatus(ctx, "the resync to end", isInSync)
		return float64(size) / time.Since(began).Seconds(), err
	}
	return t, err
}

// remoteReads fills the link from the follower, which has the only replica of a volume.
func (s *site) remoteReads(ctx context.Context) (trial, error) {
	const name = "far"
	d, err := s.create(ctx, name, min(*size, 64<<20), s.nameOf(s.follower))
	if err != nil {
		return trial{}, err
	}
	far := s.open(d, s.leader, s.portal)
	if _, err := far.Run(ctx, largeWrite, 0); err != nil {
		return trial{}, err
	}

	t, err := s.writes(ctx)
	t.copy, t.bare = copyOn(far, largeRead), echo{s.follower, s.leader}
	return t, err
}

// acrossLink returns a bare connection in the direction in which the data of a host's copy go.
func (s *site) acrossLink(host *machine, c load.Case) echo {
	if c.Write {
		return echo{host, s.leader}
	}
	return echo{s.leader, host}
}

// mappedLUNs returns a trial with two LUNs of one session.
func (s *site) mappedLUNs(ctx context.Context, host *machine, portal string, c load.Case) (trial, error) {
	copied := s.open(s.mapped[0], host, portal)
	err := copied.Connect(ctx)
	quiet := copied.Sibling(s.mapped[1].LUN, s.mapped[1].Size)
	for r := (load.Result{}); err == nil && r.Count == 0; { // the first commands report unit attentions
		r, err = quiet.Run(ctx, smallRead, time.Millisecond)
	}
	return trial{copy: copyOn(copied, c), quiet: quiet, bare: s.acrossLink(host, c)}, err
}

// inSession has a host on a machine of its own.
func inSession(c load.Case) func(*site, context.Context) (trial, error) {
	return func(s *site, ctx context.Context) (trial, error) { return s.mappedLUNs(ctx, s.host, s.portal, c) }
}

// inRelay has a host at the follower's home address, from where its session is relayed to the leader.
func inRelay(c load.Case) func(*site, context.Context) (trial, error) {
	return func(s *site, ctx context.Context) (trial, error) {
		return s.mappedLUNs(ctx, s.follower, s.homePortal(s.follower), c)
	}
}

// slowHostAtRelay makes the link between the nodes ten times as fast as that between the relay and its host.
func (s *site) slowHostAtRelay(ctx context.Context) (trial, error) {
	t, err := inRelay(largeRead)(s, ctx)
	t.bare = echo{s.follower, s.follower}

	fast := s.link
	fast.Rate *= 10
	return t, errors.Join(err, s.network.change(fast), s.slowLoopback(s.follower))
}

// inMount has a host on a machine of its own, with two files of one share.
func inMount(c load.Case) func(*site, context.Context) (trial, error) {
	return func(s *site, ctx context.Context) (trial, error) {
		files, err := s.mount(ctx)
		return trial{copy: copyOn(files[0], c), quiet: files[1], bare: s.acrossLink(s.host, c)}, err
	}
}

// bypassed partitions the storage nodes, so that the witness passes on their connections.
func (s *site) bypassed(ctx context.Context) (trial, error) {
	cut := s.link
	cut.Cut = [2]string{s.leader.address, s.follower.address}
	if err := s.network.change(cut); err != nil {
		return trial{}, err
	}

	if _, err := s.awaitStatus(ctx, "the bypass", func(st api.Status) bool {
		return len(st.DownLinks) == 1 && st.DownLinks[0].Bypassed
	}); err != nil {
		return trial{}, err
	}
	if err := s.findLeader(ctx); err != nil {
		return trial{}, err
	}

	t, err := s.writes(ctx)
	t.bare = echo{s.leader, s.machines[nodes-1]}
	return t, err
}

// moved ends a partition while the link is shared, so that the stream of the replicas moves to a new socket.
func (s *site) moved(ctx context.Context) (trial, error) {
	t, err := s.bypassed(ctx)
	if err != nil {
		return t, err
	}
	if _, err := t.run(ctx, s.length/4); err != nil {
		return t, err
	}

	if err := s.network.change(s.link); err != nil {
		return t, err
	}
	_, err = s.awaitStatus(ctx, "the partition to end", func(st api.Status) bool { return len(st.DownLinks) == 0 })
	t.bare = echo{s.leader, s.follower}
	return t, err
}
