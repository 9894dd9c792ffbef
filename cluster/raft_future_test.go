package cluster

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// stuckFSM applies nothing until it is released.
type stuckFSM struct {
	raft.MockFSM
	release chan struct{}
}

func (f *stuckFSM) Apply(*raft.Log) any {
	<-f.release

	return nil
}

// startStuckLeader starts a lone leader whose state machine is stuck, so that its futures get no answer.
func startStuckLeader(t *testing.T) *raft.Raft {
	config := raft.DefaultConfig()
	config.LocalID, config.LogOutput = "lone", io.Discard

	address, transport := raft.NewInmemTransport("")
	logs, fsm := raft.NewInmemStore(), &stuckFSM{release: make(chan struct{})}

	r, err := raft.NewRaft(config, fsm, logs, logs, raft.NewInmemSnapshotStore(), transport)
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() {
		close(fsm.release)
		r.Shutdown()
	})

	r.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "lone", Address: address}}})
	<-r.LeaderCh()
	r.Apply(nil, 0)

	return r
}

func TestWaitForRaftEndsWhenTheNodeStops(t *testing.T) {
	for name, call := range map[string]func(*raft.Raft) raft.Future{
		"a command":               func(r *raft.Raft) raft.Future { return r.Apply(nil, 0) },
		"a barrier":               func(r *raft.Raft) raft.Future { return r.Barrier(0) },
		"a change of the members": func(r *raft.Raft) raft.Future { return r.AddNonvoter("other", "other", 0, 0) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := new(Cluster)
				c.ctx, c.cancel = context.WithCancel(t.Context())
				f := call(startStuckLeader(t))
				time.AfterFunc(time.Second, c.cancel)

				if err := c.awaitFuture(t.Context(), f); !errors.Is(err, ErrClosed) {
					t.Errorf("want the wait to end with %v, got %v", ErrClosed, err)
				}
			})
		})
	}
}

func TestEachQueuedFutureIsAwaitedInOnePlace(t *testing.T) {
	queued := regexp.MustCompile(
		`\.raft\.(Apply|Barrier|VerifyLeader|Add\w*oter|DemoteVoter|RemoveServer|Leadership\w+)\(`)

	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}

	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}

		if strings.HasSuffix(file, "_test.go") || file == "observer_wait.go" { // It does not wait for its barrier.
			continue
		}

		calls, waits := len(queued.FindAll(text, -1)), strings.Count(string(text), "c.awaitFuture(")
		if calls != waits {
			t.Errorf("%s makes %d futures of Raft, and should pass each to awaitFuture, not %d", file, calls, waits)
		}
	}
}
