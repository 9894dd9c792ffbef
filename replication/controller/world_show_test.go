package controller

import (
	"errors"
	"fmt"
	"strings"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

func placeNames(ps []catalog.Place) string {
	var out []string
	for _, p := range ps {
		out = append(out, name(p.Pool))
	}
	return strings.Join(out, ",")
}

func poolNames(ps []ids.Pool) string {
	var out []string
	for _, p := range ps {
		out = append(out, name(p))
	}
	return "[" + strings.Join(out, " ") + "]"
}

// show returns an effect as a line of text.
func show(e Effect) string {
	switch e := e.(type) {
	case Propose:
		return "propose " + showProposal(e.P)
	case OpenSession:
		return fmt.Sprintf("open session %s epoch %d", name(e.Node), e.Epoch)
	case CloseSession:
		return "close session " + name(e.Node)
	case Poll:
		return "poll " + name(e.Node)
	case OpenMirror:
		var ms []string
		for _, m := range e.Members {
			ms = append(ms, fmt.Sprintf("%s(seq %d)", name(m.Place.Pool), m.Replica.Seq))
		}
		memory := ""
		if e.Volume.Memory {
			memory = " memory"
		}
		return fmt.Sprintf("open mirror %s epoch %d version %d: %s%s%s", name(e.Volume.ID), e.Epoch, e.Volume.Version,
			strings.Join(ms, " "), memory, showServer(e.Server, e.Generation))
	case QueryHosts:
		return fmt.Sprintf("ask whether the hosts of %s have a session with %s", name(e.Volume), name(e.Node))
	case DrainMirror:
		return "drain mirror " + name(e.Volume)
	case CloseMirror:
		return fmt.Sprintf("close mirror %s: %s", name(e.Volume), e.Cause)
	case StartResync:
		return fmt.Sprintf("start resync %s to %s empty=%v%s%s", name(e.Volume), name(e.Member.Place.Pool), e.Empty,
			showSource(e.Member.Replica.Spec), map[bool]string{true: " ahead"}[e.Ahead])
	case ResizeMirror:
		return fmt.Sprintf("resize mirror %s to %d", name(e.Volume.ID), e.Volume.Size)
	case SetDurability:
		return fmt.Sprintf("durability of %s: memory %v, volatile %v", name(e.Volume.ID), e.Memory, e.Volatile)
	case QuerySpace:
		return "ask for space"
	case StepSnapshotPoint:
		return fmt.Sprintf("cut %s: %v", name(e.Volume), e.Request.Step)
	case SpaceReclaimed:
		return fmt.Sprintf("room for %s on %s: %v", name(e.Volume), name(e.Node), e.Reclaimed)
	case TransferSnapshot:
		from := make([]string, len(e.From))
		for i, n := range e.From {
			from[i] = name(n)
		}
		return fmt.Sprintf("bring %s of %s from %v to %s", e.Snapshot.Name, name(e.Snapshot.Volume), from, name(e.To))
	case StopResync:
		return fmt.Sprintf("stop resync %s to %s", name(e.Volume), name(e.Node))
	case RetireMember:
		return fmt.Sprintf("retire member %s of %s, of %d", name(e.Node), name(e.Volume), len(e.Set))
	case Command:
		if e.C.Kind == peer.SetGeneration {
			return fmt.Sprintf("tell %s that %s has term %d", name(e.Node), name(e.C.Volume), e.C.Generation)
		}
		return fmt.Sprintf("command %s to %s: %s%s", map[peer.Kind]string{
			peer.Create: "create", peer.Reset: "reset", peer.Delete: "delete", peer.Grow: "grow",
			peer.ReadIntents: "ask", peer.Extents: "ask for data", peer.ListSnapshots: "ask for cuts",
			peer.LabelSnapshot: "name cut", peer.SetLineage: fmt.Sprintf("set lineage (new birth %v)", e.C.Strict),
			peer.DropSnapshot: "drop cut", peer.BeginSnapshot: "begin cut", peer.PersistSnapshot: "settle cut",
			peer.SnapshotSpace: "tell the room of " + name(e.C.Point.ID),
			peer.DetachSource:  "forget the source", peer.BeginMove: "begin move",
			peer.FreeSnapshot: "free " + name(e.C.Point.ID)}[e.C.Kind], name(e.Node), name(e.C.Volume),
			showSource(e.C.Spec))
	case Flatten:
		return fmt.Sprintf("flatten %s stop=%v", name(e.Volume), e.Stop)
	case ScrubWhole:
		return fmt.Sprintf("scrubs of %s read everything on %d nodes", name(e.Volume), len(e.Nodes))
	case QueryReports:
		var ns []string
		for _, n := range e.Nodes {
			ns = append(ns, name(n))
		}
		return "ask " + strings.Join(ns, " ")
	case TransferLeadership:
		return "transfer to " + name(e.To)
	case Reply:
		text := fmt.Sprintf("reply %d: %v", e.Request, e.Err)
		if named, ok := errors.AsType[*VolumesError](e.Err); ok {
			for _, v := range named.Volumes {
				text += " [" + name(v) + "]"
			}
		}
		return text
	case LogEvent:
		return fmt.Sprintf("tell %s: %s", e.Kind, e.Text())
	}
	return fmt.Sprintf("%T", e)
}

func showProposal(p catalog.Body) string {
	switch p := p.(type) {
	case catalog.Batch:
		var parts []string
		for _, command := range p {
			parts = append(parts, showProposal(command))
		}
		return strings.Join(parts, " + ")
	case catalog.TakeOver:
		return fmt.Sprintf("TakeOver %s epoch %d", name(p.Node), p.Epoch)
	case catalog.RemoveIdleUnfenced:
		return fmt.Sprintf("%s, %d stay eligible", showProposal(p.Removal), len(p.Volumes))
	case catalog.RemoveIdleMember:
		return showProposal(p.Removal) + ", stays eligible"
	case catalog.RemoveUnfenced:
		return fmt.Sprintf("RemoveUnfenced epoch %d fenced %s remove %s", p.Epoch, poolNames(p.Fenced),
			poolNames(p.Remove))
	case catalog.RecordServed:
		var vs []string
		for _, v := range p.Volumes {
			vs = append(vs, fmt.Sprintf("%s@%d", name(v.Volume), v.Version))
			if v.Lost {
				vs = append(vs, "(lost)")
			}
			if v.NextIntentSeq != 0 {
				vs = append(vs, fmt.Sprintf("(next mark %d)", v.NextIntentSeq))
			}
			if !v.Server.IsZero() {
				vs = append(vs, "("+name(v.Server)+")")
			}
		}
		return fmt.Sprintf("Served epoch %d %s", p.Epoch, strings.Join(vs, " "))
	case catalog.RemoveMember:
		return fmt.Sprintf("RemoveMember epoch %d %s@%d %s", p.Epoch, name(p.Volume), p.Version, name(p.Node))
	case catalog.AddMember:
		return fmt.Sprintf("AddMember epoch %d %s@%d %s", p.Epoch, name(p.Volume), p.Version, name(p.Node))
	}
	switch p := p.(type) {
	case catalog.CreateVolume:
		return fmt.Sprintf("creation of %s epoch %d on %s", name(p.Volume.ID), p.Epoch, placeNames(p.Volume.Replicas))
	case catalog.DeleteVolume:
		return fmt.Sprintf("deletion of %s@%d epoch %d", name(p.Volume), p.Version, p.Epoch)
	}
	if p, ok := p.(catalog.ForceVolume); ok {
		more := ""
		if p.Size != 0 || p.Others != nil {
			more = fmt.Sprintf(" of %s size %d others %s", name(p.From), p.Size, placeNames(p.Others))
		}
		if p.NextIntentSeq != 0 {
			more += fmt.Sprintf(" (next mark %d)", p.NextIntentSeq)
		}
		return fmt.Sprintf("Force epoch %d %s@%d %s incomplete %v short %v%s", p.Epoch, name(p.Volume), p.Version,
			name(p.Place.Pool), p.Incomplete, p.Short, more)
	}
	if p, ok := p.(catalog.BeginCopy); ok {
		return fmt.Sprintf("BeginCopy epoch %d %s %s", p.Epoch, name(p.Volume), name(p.Pool))
	}
	if s, ok := showSnapshots(p); ok {
		return s
	}
	if s, ok := showAhead(p); ok {
		return s
	}
	if s, ok := showClones(p); ok {
		return s
	}
	return showReplicas(p)
}
