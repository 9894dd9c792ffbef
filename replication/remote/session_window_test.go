package remote

import (
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// Each response searches the list commandWindow.held, so its length must not grow with the commands that wait.
func TestResponseSearchesOneEntryForEachVolume(t *testing.T) {
	const volumes, commands = 2, 2048

	var window commandWindow
	var running []*op

	for i := range commands {
		volume := ids.Volume{byte(i % volumes)}
		o := &op{call: &peer.Call{Command: peer.Command{Kind: peer.Write, Volume: volume, Len: 4096}}}

		if window.enter(o) {
			running = append(running, o)
		}
	}
	if len(running) != crowdedWindow {
		t.Fatalf("got %d commands under way, want %d", len(running), crowdedWindow)
	}

	for i := 0; i < len(running); i++ {
		if len(window.held) > volumes {
			t.Fatalf("response %d searches %d entries, want at most %d", i, len(window.held), volumes)
		}

		next := window.leave(running[i].call)
		if next != nil {
			running = append(running, next)
		}
	}
	if len(running) != commands {
		t.Errorf("got %d commands sent in the end, want all %d", len(running), commands)
	}
}
