package cluster

import (
	"bytes"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// TestLogPositionLost: a snapshot from the leader replaces a longer log, whose last entries were never committed. Raft
// then accepts no more entries. The node notices this, and works again after a restart.
func TestLogPositionLost(t *testing.T) { synctest.Test(t, testAstray) }

func testAstray(t *testing.T) {
	s, err := openStore(catalogPath(t.TempDir()))
	if err != nil {
		t.Fatal(err)
	}
	defer s.close()
	addr, self := raft.NewInmemTransport("self")
	from, leader := raft.NewInmemTransport("leader")
	leader.Connect(addr, self)
	conf := raft.Configuration{Servers: []raft.Server{{ID: "self", Address: addr}, {ID: "leader", Address: from}}}
	rc := raft.DefaultConfig()
	rc.LocalID, rc.Logger = "self", hclog.NewNullLogger()
	rc.HeartbeatTimeout, rc.ElectionTimeout = time.Hour, time.Hour
	disableRaftSnapshots(rc)
	if err := raft.BootstrapCluster(rc, s, s, snapshotStore{s}, self, conf); err != nil {
		t.Fatal(err)
	}
	for i := uint64(2); i < 20; i++ {
		if err := s.StoreLog(&raft.Log{Index: i, Term: 1, Type: raft.LogNoop}); err != nil {
			t.Fatal(err)
		}
	}
	f := newFSM(func() {}, slog.New(slog.DiscardHandler))
	r, err := raft.NewRaft(rc, f, s, s, snapshotStore{s}, self)
	if err != nil {
		t.Fatal(err)
	}
	if isLogPositionLost(r, s) {
		t.Fatal("a log that is whole")
	}
	head := raft.RPCHeader{ProtocolVersion: 3, ID: []byte("leader"), Addr: []byte(from)}
	st := *catalog.Empty()
	st.Index = 10
	b := whole(t, &st)
	var installed raft.InstallSnapshotResponse
	err = leader.InstallSnapshot("self", addr, &raft.InstallSnapshotRequest{RPCHeader: head, SnapshotVersion: 1,
		Term: 3, Leader: []byte(from), LastLogIndex: 10, LastLogTerm: 3, Configuration: raft.EncodeConfiguration(conf),
		ConfigurationIndex: 1, Size: int64(len(b))}, &installed, bytes.NewReader(b))
	if err != nil || !installed.Success {
		t.Fatal(installed, err)
	}
	follows := func() bool {
		var ans raft.AppendEntriesResponse
		err := leader.AppendEntries("self", addr, &raft.AppendEntriesRequest{RPCHeader: head, Term: 3,
			PrevLogEntry: 10, PrevLogTerm: 3,
			Entries: []*raft.Log{{Index: 11, Term: 3, Type: raft.LogNoop}}}, &ans)
		if err != nil {
			t.Fatal(err)
		}
		return ans.Success
	}
	if follows() {
		t.Fatal("Raft finds its way by itself: watchLog is of no use")
	}
	began := time.Now()
	if err := watchLog(t.Context(), r, s); !errors.Is(err, ErrLogPositionLost) || time.Since(began) < diskHangTimeout {
		t.Fatal(err, time.Since(began))
	}
	if err := r.Shutdown().Error(); err != nil {
		t.Fatal(err)
	}
	if r, err = raft.NewRaft(rc, f, s, s, snapshotStore{s}, self); err != nil {
		t.Fatal(err)
	}
	defer func() { r.Shutdown().Error() }()
	if !follows() || isLogPositionLost(r, s) {
		t.Fatal("it takes no entries after a new start")
	}
}
