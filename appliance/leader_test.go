package appliance

import (
	"log/slog"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// sized is a device of which only the geometry is asked.
type sized struct{ block.Device }

func (*sized) Geometry() block.Geometry {
	return block.Geometry{Size: 1 << 20, Logical: 512, Physical: 4096, MaxLen: 1 << 20}
}

// TestCoversAllLUNs: while a LUN holds its I/O only for the moment in which its volume is reopened, the leader has to
// look whether the volume waits for members. Otherwise nobody would tell the LUN to hold the I/O for longer, and its
// hosts' sessions would end.
func TestCoversAllLUNs(t *testing.T) {
	r := targets.New(targets.Config{Group: 3, Hold: func() time.Duration { return time.Minute },
		Log: slog.New(slog.DiscardHandler)})
	l := newLeadership(&node{targets: r})
	v, dev := ids.NewVolume(), &sized{}
	err := r.Apply([]targets.Export{{Volume: v, Name: "vol", Geometry: dev.Geometry(), LUN: 1}},
		nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		name string
		do   func()
		want bool
	}{
		{"exported", func() {}, false},
		{"served", func() { r.Serve(v, dev, nil) }, true},
		{"the mirror has ended", func() { r.Pause(v) }, false},
		{"no member is within reach", func() { r.Wait(v, dev.Geometry()) }, true},
		{"served again", func() { r.Serve(v, dev, nil) }, true},
	} {
		if step.do(); l.coversAllLUNs() != step.want {
			t.Errorf("%s: complete is %v", step.name, !step.want)
		}
		if !r.Ready() && step.name != "exported" {
			t.Errorf("%s: the virtual address would be given up", step.name)
		}
	}
}
