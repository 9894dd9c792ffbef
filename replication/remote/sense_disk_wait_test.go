package remote

import (
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

func TestWholeWaitOfANodeOfTheFormerReleaseIsExcused(t *testing.T) {
	sent := peer.DiskWait{Took: time.Second, Neighbour: ids.Volume{7}, Mirrored: time.Second, PerMB: time.Second}
	sense := encodeDiskWait(new([diskWaitLen]byte), sent)

	want := peer.DiskWait{Took: time.Second, Neighbour: ids.Volume{7}, Excused: time.Second}
	if got := decodeDiskWait(sense[:26]); got != want {
		t.Errorf("expected %+v, got %+v", want, got)
	}
}
