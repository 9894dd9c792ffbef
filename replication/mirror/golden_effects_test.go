package mirror

import (
	"fmt"
	"strings"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file prints the effects of a golden script.

func describeOthers(list []peer.OtherReplica) string {
	var b strings.Builder
	for _, o := range list {
		fmt.Fprintf(&b, " %s birth %d", letter(o.ID.Node), o.ID.Birth[0])
		switch {
		case o.All:
			b.WriteString(" misses all")
		case o.Absent:
			fmt.Fprintf(&b, " absent %d/%d", o.Epoch, o.Seq)
		}
		if o.FromLastRun {
			b.WriteString("+")
		}
	}
	return b.String()
}

var kinds = map[peer.Kind]string{peer.Read: "read", peer.Write: "write", peer.Zero: "zero",
	peer.ConfirmEpoch: "confirm",
	peer.ClearIntents: "clear", peer.ReadIntents: "readmap", peer.Extents: "extents", peer.Checksums: "sums",
	peer.SetOthers: "know", peer.ReadMissed: "readmissed", peer.AddMissed: "addmissed", peer.DropMissed: "dropmissed",
	peer.Flush:            "flush",
	peer.AllocatedExtents: "own", peer.Flatten: "flatten",
	peer.Reserve: "reserve", peer.PrepareSnapshot: "preparecut", peer.BeginSnapshot: "begincut",
	peer.PersistSnapshot: "settlecut", peer.Digests: "digests", peer.ReadMissedBlocks: "missedblocks",
	peer.CheckBlocks: "checkblocks", peer.ListSnapshots: "points"}

func (s *script) effect(e Effect) {
	w := &s.out
	switch e.Kind {
	case Send:
		s.sent++
		name := fmt.Sprintf("c%d", s.sent)
		s.calls[name] = e.Call
		fmt.Fprintf(w, "%s: %s %s", name, letter(e.Node), kinds[e.Call.Kind])
		c := e.Call
		switch c.Kind {
		case peer.Read, peer.Write, peer.Zero, peer.Extents, peer.Checksums, peer.Reserve, peer.AllocatedExtents,
			peer.Flatten, peer.CheckBlocks:
			fmt.Fprintf(w, " %dk+%dk", c.Off>>10, c.Len>>10)
		case peer.Digests:
			fmt.Fprintf(w, " %dk+%dk by %dk", c.Off>>10, c.Len>>10, c.Grain>>10)
			if c.Strict {
				fmt.Fprint(w, " strict")
			}
		case peer.ClearIntents:
			fmt.Fprintf(w, " %v durable %d", c.Regions, c.Durable)
		case peer.SetOthers, peer.ReadMissed, peer.ReadMissedBlocks, peer.AddMissed, peer.DropMissed:
			fmt.Fprintf(w, "%s", describeOthers(c.Others))
			for _, x := range c.Missed {
				fmt.Fprintf(w, " %dk+%dk", x.Off>>10, x.Len>>10)
			}
		}
		if c.Seq != 0 {
			fmt.Fprintf(w, " seq %d durable %d", c.Seq, c.Durable)
		}
		if c.Volatile {
			fmt.Fprint(w, " volatile")
		}
		if c.Repair {
			fmt.Fprint(w, " mend")
		}
		fmt.Fprintln(w)
	case Complete:
		fmt.Fprintf(w, "%s is done: %v\n", s.reqs[e.Request], e.Request.Err)
		if e.Request.Op == block.Map && e.Request.Err == nil {
			fmt.Fprintf(w, "%v\n", e.Request.Extents)
		}
	case Propose:
		s.prop = e.ID
		switch p := e.Proposal.(type) {
		case catalog.RemoveMember:
			fmt.Fprintf(w, "propose: remove %s at version %d\n", letter(p.Node), p.Version)
		case catalog.RemoveIdleMember:
			fmt.Fprintf(w, "propose: remove %s at version %d, eligible from seq %d\n", letter(p.Removal.Node),
				p.Removal.Version, p.MinSeq)
		case catalog.EndEligibility:
			fmt.Fprintln(w, "propose: end the eligibility")
		case catalog.ConfirmServers:
			fmt.Fprintln(w, "propose: confirm the server")
		case catalog.SetVolatile:
			fmt.Fprint(w, "propose: volatile are")
			for _, x := range p.Members {
				fmt.Fprintf(w, " %s under %d", letter(ids.Node(x.Pool)), x.Incarnation[0])
			}
			fmt.Fprintln(w)
		case catalog.AddMember:
			fmt.Fprintf(w, "propose: add %s at version %d\n", letter(p.Node), p.Version)
		}
	case Reconnect:
		fmt.Fprintf(w, "reconnect %s\n", letter(e.Node))
	case Report:
		fmt.Fprintf(w, "notice: %v", e.Notice.Code)
		if !e.Node.IsZero() {
			fmt.Fprintf(w, " %s", letter(e.Node))
		}
		if n := e.Notice; n.Code == Repaired || n.Code == RepairFailed || n.Code == Unreadable {
			fmt.Fprintf(w, " %dk+%dk", n.Off>>10, n.Len>>10)
			for _, x := range n.Nodes {
				fmt.Fprintf(w, " %s", letter(x))
			}
		}
		if e.Notice.Err != nil {
			fmt.Fprintf(w, ": %v", e.Notice.Err)
		}
		fmt.Fprintln(w)
	case Drained:
		fmt.Fprintln(w, "drained")
	case Ended:
		fmt.Fprintf(w, "ended: %v\n", e.Err)
	case ResyncDone:
		fmt.Fprintf(w, "resync of %s is over: %v, %dk copied\n", letter(e.Node), e.Err, e.Resync.Copied>>10)
	case FlattenDone:
		fmt.Fprintf(w, "flatten is over: %v, %dk of %dk, %dk copied, %dk left\n", e.Err, e.Flatten.Done>>10,
			e.Flatten.Total>>10, e.Flatten.Copied>>10, e.Flatten.Left>>10)
	case RequestBudget:
		fmt.Fprintf(w, "ask for %d bytes\n", e.Bytes)
	case RequestSpace:
		fmt.Fprintf(w, "want room on %s\n", letter(e.Node))
	case PointStepDone:
		fmt.Fprintf(w, "cut %d: %v", e.Point.ID[0], e.Point.Step)
		if e.Point.Err != nil {
			fmt.Fprintf(w, ": %v", e.Point.Err)
		}
		for _, p := range e.Point.Settled {
			fmt.Fprintf(w, " %s", letter(ids.Node(p)))
		}
		fmt.Fprintln(w)
	}
}
