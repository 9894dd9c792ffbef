package replica

import (
	"errors"
	"testing"

	"github.com/pmsapp/pmsapp/replication/peer"
)

func TestNewSessionIgnoresASupersededReplica(t *testing.T) {
	k, err := newMovers(0)
	noErr(t, err)
	noErr(t, errors.Join(k.about(peer.BeginMove, 0), k.sealWhenReady()))

	// After a restart the two replicas have different incarnations.
	k.crash()
	noErr(t, k.start())
	defer k.node.Close()

	noErr(t, k.about(peer.Supersede, 0))

	k.s, err = k.node.Open(t.Context(), k.epoch)
	noErr(t, err)
	k.awaitRecorders()

	err = k.check()
	if err != nil {
		t.Errorf("expected a new session to read the replicas that count, got: %v", err)
	}
}
