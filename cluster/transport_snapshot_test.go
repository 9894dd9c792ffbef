package cluster

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestSlowSnapshot: a receiver that takes several times as long as Raft allows gets the snapshot at the first attempt.
// The leader still gives up on one that stops reading.
func TestSlowSnapshot(t *testing.T) {
	const size, part, allowed = 4 << 20, 64 << 10, 8 * time.Second
	for _, reads := range []int{size, size / 2} {
		inBubble(t, func(t *testing.T, _ *rand.Rand) {
			w, id := newWires(), ids.NewNode()
			from := newTransport(w.join("leader", ids.NewNode()), 500*time.Millisecond, hclog.NewNullLogger(), nil)
			defer from.Close()
			to := newTransport(w.join("witness", id), 500*time.Millisecond, hclog.NewNullLogger(), nil)
			defer to.Close()
			lastRead := make(chan time.Time, 1)
			go func() {
				rpc := <-to.Consumer()
				for range reads / part {
					time.Sleep(time.Second) // virtual time
					io.CopyN(io.Discard, rpc.Reader, part)
				}
				if lastRead <- time.Now(); reads == size {
					rpc.Respond(&raft.InstallSnapshotResponse{Success: true}, nil)
				}
			}()
			var resp raft.InstallSnapshotResponse
			err := from.InstallSnapshot(raft.ServerID(id.String()), "witness", &raft.InstallSnapshotRequest{Size: size},
				&resp, struct{ io.Reader }{bytes.NewReader(make([]byte, size))})
			ended := time.Now()
			waited := ended.Sub(<-lastRead)
			if resp.Success != (reads == size) || waited < 0 || waited > allowed ||
				!resp.Success && !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("%d bytes were read, and the transfer ended %v later: %v", reads, waited, err)
			}
		})
	}
}
