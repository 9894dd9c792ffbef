package cluster

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/lineage"
)

// partition drops the TCP connections that machines on different sides try to make.
type partition struct {
	mu    sync.Mutex
	sides map[string]int // by address
}

// partitioned forms a cluster of three whose machines can be partitioned, and stops them. Their logs are equal.
func partitioned(t *testing.T, s *site) ([]*machine, *partition) {
	all, p := s.form(t, 3), &partition{}
	propose(t, all, "last")
	for _, m := range all {
		eventually(t, "it has the last entry", func() bool { return m.newest() == "last" })
	}
	for _, m := range all {
		m.stop()
		own := *s
		own.dial = func(ctx context.Context, network, to string) (net.Conn, error) {
			p.mu.Lock()
			isCut := p.sides[m.addr] != p.sides[to]
			p.mu.Unlock()
			if isCut {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return s.dial(ctx, network, to)
		}
		m.site = &own
	}
	return all, p
}

// isolate puts each of these machines on a side of its own. Without any, it ends the partition.
func (p *partition) isolate(all ...*machine) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sides = map[string]int{}
	for i, m := range all {
		p.sides[m.addr] = i + 1
	}
}

// forceQuorum begins a new lineage on a machine that does not run, and starts it.
func (m *machine) forceQuorum() {
	m.t.Helper()
	a := NewClusterRequest{Dir: m.dir, Keep: filepath.Join(m.dir, ArchiveDirName(time.Now())), Node: m.identity().Node,
		Address: m.addr}
	if err := ForceNewCluster(a); err != nil {
		m.t.Fatal(err)
	}
	m.start()
	eventually(m.t, "the survivor leads", func() bool { return m.c.IsLeader() && m.c.isRecorded(m.c.ownRecord()) })
}

// restoreBackup begins a new lineage on a machine that has lost its state directory, and starts it.
func (m *machine) restoreBackup() {
	m.t.Helper()
	st, err := ReadOffline(m.dir)
	var file bytes.Buffer
	if err == nil {
		err = catalog.WriteBackup(&file, st.WithLineageKeys(LineageKeysIn(m.dir, st.Cluster)))
	}
	if err == nil {
		st, err = ReadBackup(file.Bytes())
	}
	if m.dir = m.t.TempDir(); err == nil {
		_, err = Init(m.dir, m.name, m.addr, st, func(*x509.Certificate) (string, error) { return "another", nil })
	}
	if err != nil {
		m.t.Fatal(err)
	}
	m.start()
	eventually(m.t, "the restored node leads", func() bool { return m.c.IsLeader() && m.c.isRecorded(m.c.ownRecord()) })
	if m.c.State().LineageKeys != nil {
		m.t.Error("the catalog has kept the keys of the backup")
	}
}

// waysToBegin has every way in which the catalog gets a new lineage.
var waysToBegin = map[string]func(*machine){"forced quorum": (*machine).forceQuorum,
	"restore": (*machine).restoreBackup}

// restartsFor waits until the node has been told to exit with an error, and starts it again as package appliance does.
func (m *machine) restartsFor(want error) {
	m.t.Helper()
	eventually(m.t, m.name+" ends: "+want.Error(), func() bool {
		m.mu.Lock()
		defer m.mu.Unlock()
		return errors.Is(m.failed, want)
	})
	m.stop()
	m.Failed(nil)
	if err := CompleteRejoin(m.dir); err != nil {
		m.t.Fatal(err)
	}
	m.start()
}

// neverLead fails if one of the machines is not superseded, or gets a leader within many elections.
func neverLead(t *testing.T, all ...*machine) {
	t.Helper()
	for range 200 {
		for _, m := range all {
			if !m.c.isSuperseded() || !m.c.Leader().IsZero() || m.c.leads.Load() {
				t.Fatalf("%s is not superseded, or has a leader", m.name)
			}
		}
		time.Sleep(50 * time.Millisecond) // virtual time
	}
}

func (m *machine) sees(name string) lineage.FormerNodeStatus {
	all := m.c.FormerNodes()
	if i := slices.IndexFunc(all, func(s lineage.FormerNodeStatus) bool { return s.Name == name }); i >= 0 {
		return all[i]
	}
	return lineage.FormerNodeStatus{}
}

// takesBack makes a superseded machine rejoin the cluster that m leads.
func (m *machine) takesBack(former *machine) {
	m.t.Helper()
	ctx, n := m.t.Context(), m.sees(former.name).FormerNode
	token, _, err := m.c.NewToken(ctx, false, time.Hour)
	if err == nil {
		_, err = m.c.QueryFormerNode(ctx, n)
	}
	if err == nil {
		err = m.c.OrderRejoin(ctx, n, token)
	}
	if err != nil {
		m.t.Fatal(err)
	}
	former.restartsFor(ErrRejoins)
	eventually(m.t, former.name+" votes", func() bool { return m.c.Voters()[former.c.Self()] })
}

// TestSupersededAtStart: former nodes that reach the new cluster learn of it before Raft runs, remember it while that
// cluster is off, and rejoin on its order.
func TestSupersededAtStart(t *testing.T) {
	t.Parallel()
	for name, begin := range waysToBegin {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(t *testing.T, s *site) {
				all, _ := partitioned(t, s)
				survivor, a, b := all[0], all[1], all[2]
				begin(survivor)
				if seen := survivor.sees(a.name); !seen.CanNotify || seen.Presence != lineage.Silent {
					t.Errorf("before the node has started: %+v", seen)
				}
				if a.start(); !a.c.isSuperseded() {
					t.Fatal("the node has started without learning that it is superseded")
				}
				survivor.stop()
				a.stop()
				a.start()
				b.start() // it learns from a
				neverLead(t, a, b)
				survivor.start()
				eventually(t, "the survivor leads, and sees both", func() bool {
					return survivor.c.IsLeader() && survivor.sees(a.name).Presence == lineage.Superseded &&
						survivor.sees(b.name).Presence == lineage.Superseded
				})
				survivor.takesBack(a)
				leads(t, all[:2]).takesBack(b)
				voters(t, all, 3)
				for _, m := range all {
					eventually(t, "no node is awaited", func() bool { return len(m.c.announceTargets(true)) == 0 })
					if m.c.isSuperseded() || len(m.c.FormerNodes()) > 0 {
						t.Errorf("%s is superseded, or knows of former nodes", m.name)
					}
				}
			})
		})
	}
}

// TestSupersededWhileServing: a former cluster that has a quorum stops when the two sides meet, also if the new one
// has removed its nodes.
func TestSupersededWhileServing(t *testing.T) {
	t.Parallel()
	for name, removes := range map[string]bool{"awaited": false, "removed": true} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(t *testing.T, s *site) {
				all, p := partitioned(t, s)
				survivor, former := all[0], all[1:]
				p.isolate(survivor)
				survivor.forceQuorum()
				for _, m := range former {
					if m.start(); removes {
						if err := survivor.c.RemoveNode(t.Context(), "", m.c.Self()); err != nil {
							t.Fatal(err)
						}
					}
				}
				propose(t, former, "split")
				p.isolate()
				for _, m := range former {
					m.restartsFor(ErrSuperseded)
				}
				neverLead(t, former...)
				if !survivor.c.IsLeader() {
					t.Fatal("the survivor does not lead")
				}
				survivor.takesBack(former[0])
			})
		})
	}
}

// TestSupersededAfterOutage: former nodes that have run without a quorum do not take over when the network returns,
// although the answer of the survivor is the last one to arrive.
func TestSupersededAfterOutage(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all, p := partitioned(t, s)
		survivor, former := all[0], all[1:]
		p.isolate(all...)
		survivor.forceQuorum()
		for _, m := range former {
			dial := m.site.dial
			m.site.dial = func(ctx context.Context, network, to string) (net.Conn, error) {
				if to == survivor.addr {
					select {
					case <-time.After(time.Second): // ARP has to repeat its request
					case <-ctx.Done():
						return nil, ctx.Err()
					}
				}
				return dial(ctx, network, to)
			}
			m.start()
		}
		for _, m := range former {
			if err := survivor.c.RemoveNode(t.Context(), "", m.c.Self()); err != nil { // so it seldom calls them
				t.Fatal(err)
			}
		}
		time.Sleep(2 * recentWindow) // virtual time
		p.isolate()
		eventually(t, "both are superseded", func() bool {
			if former[0].c.leads.Load() || former[1].c.leads.Load() {
				t.Fatal("a former node has taken over")
			}
			return former[0].c.isSuperseded() && former[1].c.isSuperseded()
		})
	})
}

// TestSupersededOverrules: an admin chooses the former side. Its node forces the quorum, too, within the same minute.
// Then the first survivor is the one that stops, and rejoins.
func TestSupersededOverrules(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all, _ := partitioned(t, s)
		first, chosen := all[0], all[1]
		first.forceQuorum()
		chosen.start()
		base := first.c.State().Base
		for _, m := range all[1:] { // the admin had given them up
			if err := first.c.RemoveNode(t.Context(), "", m.identity().Node); err != nil {
				t.Fatal(err)
			}
		}
		first.stop()
		chosen.stop()
		chosen.forceQuorum()
		if chosen.c.State().Base <= base {
			t.Error("the epochs of the chosen lineage are not above those of the overruled one")
		}
		if _, err := os.Stat(supersededPath(chosen.dir)); err == nil {
			t.Error("the record of the former identity is left")
		}
		first.start()
		eventually(t, "the first survivor is superseded", first.c.isSuperseded)
		first.stop()
		first.Failed(nil)
		first.start()
		neverLead(t, first)
		chosen.takesBack(first)
	})
}

// TestSupersededNeedsKeys: neither another cluster nor keys that were replaced stop a node.
func TestSupersededNeedsKeys(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all, _ := partitioned(t, s)
		survivor, former := all[0], all[1]
		id := survivor.identity()
		id.Secret = bytes.Repeat([]byte{1}, 32)
		if err := id.save(survivor.dir); err != nil {
			t.Fatal(err)
		}
		survivor.forceQuorum()
		former.start()
		eventually(t, "the survivor sees that the node runs", func() bool {
			return survivor.sees(former.name).Presence == lineage.Unaware
		})
		err := survivor.c.OrderRejoin(t.Context(), survivor.sees(former.name).FormerNode, "token")
		if !errors.Is(err, ErrNoRejoin) || former.c.isSuperseded() {
			t.Errorf("a machine with other keys is obeyed: %v", err)
		}
	})
}

// TestSupersededRekeyed: when the new cluster has changed its keys, those of the former nodes cannot stop it, also
// after its restart.
func TestSupersededRekeyed(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all, _ := partitioned(t, s)
		survivor, stolen := all[0], all[1]
		survivor.forceQuorum()
		for _, m := range all[1:] {
			if err := survivor.c.RemoveNode(t.Context(), "", m.identity().Node); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := survivor.c.Propose(t.Context(), catalog.Command{Body: catalog.ChangeKeys{}}); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the keys are changed", func() bool { return !survivor.c.id.trustsFormer() })
		survivor.stop()
		time.Sleep(time.Hour) // virtual time
		stolen.forceQuorum()
		survivor.start()
		eventually(t, "the survivor sees that the node runs", func() bool {
			return survivor.sees(stolen.name).Presence == lineage.Unaware
		})
		if survivor.c.isSuperseded() {
			t.Error("the keys of a removed node have stopped the cluster")
		}
	})
}

// The former node has no peer to ask, so it learns only if its successor goes on calling it.
func TestFormerNodeIsSupersededAfterAChangeOfKeys(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		old := s.form(t, 1)[0]
		old.stop()

		fresh := s.newMachine(t, 1)
		fresh.name, fresh.dir, fresh.pool = old.name, old.dir, old.pool
		fresh.restoreBackup()

		eventually(t, "the keys are changed", func() bool {
			_, _ = fresh.c.Propose(t.Context(), catalog.Command{Body: catalog.ChangeKeys{}}) // It needs a leader.
			time.Sleep(5 * time.Second)                                                      // virtual time

			return !fresh.c.id.trustsFormer()
		})

		old.start()
		old.restartsFor(ErrSuperseded)
	})
}

// TestSupersededNamesake: the only node is restored on a machine with another address. The old machine has no peer to
// ask, so the new one has to call it.
func TestSupersededNamesake(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		old := s.form(t, 1)[0]
		old.stop()
		fresh := s.newMachine(t, 1)
		fresh.name, fresh.dir, fresh.pool = old.name, old.dir, old.pool
		fresh.restoreBackup()
		old.start()
		old.restartsFor(ErrSuperseded)
		neverLead(t, old)
		eventually(t, "the new cluster names it", func() bool {
			seen := fresh.sees(old.name)
			return seen.Presence == lineage.Superseded && seen.Address == ""
		})
	})
}

// TestSupersededCorruption: a node stays superseded if its record is corrupt, and can rejoin if its catalog is lost.
func TestSupersededCorruption(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all, _ := partitioned(t, s)
		survivor, m := all[0], all[1]
		survivor.forceQuorum()
		m.start()
		m.stop()
		survivor.stop()
		err := errors.Join(os.WriteFile(supersededPath(m.dir), nil, 0o600), os.Remove(catalogPath(m.dir)))
		if err != nil {
			t.Fatal(err)
		}
		m.start()
		neverLead(t, m)
		survivor.start()
		leads(t, all[:1]).takesBack(m)
	})
}

// TestRejoinCrashes: a node that has prepared its rejoin becomes a member, wherever a crash has interrupted it.
func TestRejoinCrashes(t *testing.T) {
	t.Parallel()
	for name, before := range map[string]func(dir, keep string, old *identity) error{
		"one file has moved": func(dir, keep string, _ *identity) error {
			return errors.Join(os.Mkdir(keep, 0o700), os.Rename(catalogPath(dir), catalogPath(keep)))
		},
		"all files have moved": moveCatalog,
		"the record is gone": func(dir, keep string, old *identity) error {
			return errors.Join(moveCatalog(dir, keep, old), os.Remove(supersededPath(dir)))
		},
		"all is done": func(dir, _ string, _ *identity) error { return CompleteRejoin(dir) },
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(t *testing.T, s *site) {
				all, _ := partitioned(t, s)
				survivor, m := all[0], all[1]
				survivor.forceQuorum()
				m.start()
				token, _, err := survivor.c.NewToken(t.Context(), false, time.Hour)
				if err == nil {
					err = survivor.c.OrderRejoin(t.Context(), survivor.sees(m.name).FormerNode, token)
				}
				m.stop()
				info, unprepared := os.Stat(identityPath(rejoinDir(m.dir)))
				if err = errors.Join(err, unprepared); err != nil {
					t.Fatal(err)
				}
				keep := filepath.Join(m.dir, ArchiveDirName(info.ModTime()))
				if err := errors.Join(before(m.dir, keep, m.identity()), CompleteRejoin(m.dir)); err != nil {
					t.Fatal(err)
				}
				m.start()
				eventually(t, "it votes", func() bool { return survivor.c.Voters()[m.c.Self()] })
				if _, err := ReadOffline(keep); err != nil {
					t.Errorf("the former catalog: %v", err)
				}
			})
		})
	}
}

// TestBlackStartIsNotDelayed: if all nodes start, or the absent one refuses connections, no leader waits for an
// exchange. If its machine is off, the leader waits connectAfterStart.
func TestBlackStartIsNotDelayed(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all, p := partitioned(t, s)
		waits := func() time.Duration {
			began := time.Now()
			leads(t, all).c.mayLead()
			return time.Since(began)
		}
		all[0].start()
		all[1].start()
		leads(t, all)
		if d := waits(); d != 0 {
			t.Errorf("with a node that does not run, the leader waits %v", d)
		}
		if p.isolate(all[2]); waits() > connectAfterStart {
			t.Error("with a machine that is off, the leader waits too long")
		}
		time.Sleep(2 * recentWindow) // virtual time
		if d := waits(); d != 0 {
			t.Errorf("after a failover, the leader waits %v", d)
		}
	})
}

// FuzzExchange sends anything to the stream of exchanges, without a key. The node must neither panic nor be superseded.
func FuzzExchange(f *testing.F) {
	var seed bytes.Buffer
	writeMessage(&seed, rpcMessage{Body: []byte(`{"present":["AA=="],"former":[""]}`)})
	f.Add(seed.Bytes())
	f.Fuzz(func(t *testing.T, b []byte) {
		p := prover{keys: lineage.Keys[[]byte]{Present: [][]byte{{1}}, Former: [][]byte{{2}}}, session: []byte{3}}
		if r, err := p.check(bytes.NewReader(b), byCaller); err == nil || r != lineage.Stranger {
			t.Errorf("a stranger is taken for %v", r)
		}
	})
}
