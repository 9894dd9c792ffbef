package controller

import (
	"fmt"
	"maps"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// wish makes an admin want a node to serve a volume. If the node is zero, the leader is to serve it.
func (w *world) wish(id ids.Volume, n ids.Node, paths string) {
	w.view = w.change()
	find(w.view, id).Server = n
	wishes := maps.Clone(w.view.DelegationPaths)
	if wishes == nil {
		wishes = map[ids.Volume]string{}
	}
	if wishes[id] = paths; n.IsZero() {
		delete(wishes, id)
	}
	w.view.DelegationPaths = wishes
}

// servers does the commands of scripts about nodes that serve volumes in the leader's place.
func (s *script) servers(cmd string, a []string) {
	switch cmd {
	case "wish": // wish v b [virtual]: node b is to serve v; "wish v -": the leader is
		id, paths := ids.Node{}, catalog.PathsNodes
		if a[1] != "-" {
			id = nodeID(a[1])
		}
		if len(a) > 2 {
			paths = a[2]
		}
		s.w.wish(volumeID(a[0]), id, paths)
		if s.c != nil {
			s.step(ViewChanged{View: s.w.view})
		}
	case "servedby": // servedby v b: before the script begins, node b has served v
		s.w.view = s.w.change()
		tv := find(s.w.view, volumeID(a[0]))
		tv.ServedBy, tv.ServedOn = nodeID(a[1]), nodeID(a[1])
	case "later": // the oldest command is answered after all others
		s.cmds = append(s.cmds[1:], s.cmds[0])
	case "replaced": // the mirror ends, because a member knows a higher generation
		s.step(MirrorEnded{Volume: volumeID(a[0]), Epoch: s.w.view.Epoch, Err: peer.ErrGeneration})
	case "recall": // a host waits for v at the leader
		s.step(Recall{Volume: volumeID(a[0])})
	case "virtual": // the cluster has a virtual address
		s.c.cfg.Virtual = true
	case "avoid": // node b is about to end
		s.req++
		s.step(EvacuateServer{Request: s.req, Node: nodeID(a[0])})
	}
}

// showServer says where a mirror is opened, if that is not the leader's node.
func showServer(n ids.Node, term uint32) string {
	if n.IsZero() {
		return ""
	}
	return fmt.Sprintf(" at %s, term %d", name(n), term)
}
