package tracing

import (
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/iotrace"
)

// neighbours returns a sentence for each other volume that takes a tenth or more of the time at the disk of some node.
func (n Names) neighbours(records []iotrace.Record) (out []string) {
	type neighbour struct {
		node   ids.Node
		volume ids.Volume
	}

	whole, behind := map[ids.Node]time.Duration{}, map[neighbour]time.Duration{}
	for _, r := range records {
		for _, c := range r.Calls {
			if c.Confirm || c.Answered == 0 {
				continue
			}

			whole[c.Node] += c.Answered - c.Sent
			if !c.Disk.Neighbour.IsZero() {
				behind[neighbour{c.Node, c.Disk.Neighbour}] += c.Disk.Took
			}
		}
	}

	for other, took := range behind {
		name := n.Volume(other.volume)
		if name != "" && 10*took >= whole[other.node] {
			out = append(out, fmt.Sprintf(
				"The volume %s keeps the disk of %s busy, and the two volumes take turns there.",
				name, n.Of(other.node)))
		}
	}
	slices.Sort(out)

	return out
}
