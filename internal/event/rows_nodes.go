package event

import (
	"cmp"
	"fmt"
)

// The kinds of this section. Their rows say what they mean.
const (
	TookOver           Kind = "took-over"
	NodeFenced         Kind = "node-fenced"
	NodeUnreachable    Kind = "node-unreachable"
	HandingOver        Kind = "handing-over"
	LeaderAffinityMove Kind = "leader-beside"
	HomeAway           Kind = "home-address-away"
	HomeBack           Kind = "home-address-back"
	Yielding           Kind = "yielding"
	LinkMTUBlackHole   Kind = "link-narrow"
	LinkRepaired       Kind = "link-mended"
	LinkDown           Kind = "link-down"
	LinkUp             Kind = "link-up"
	SteppingDown       Kind = "giving-way"
	EpochRefused       Kind = "epoch-refused"
	NodeDrained        Kind = "node-drained"
	RemovalDone        Kind = "removal-done"
	CopyRefused        Kind = "copy-refused"
	QuorumForced       Kind = "went-alone"
	JoinTokenUsed      Kind = "join-token-used"
	KeysChanged        Kind = "keys-changed"
	UpgradeFinished    Kind = "upgrade-finished"
	LoopPanicked       Kind = "loop-panicked"
	LeftOut            Kind = "events-left-out"
)

// nodeRows returns the rows of the event table for the section "Nodes and the leader".
func nodeRows() []Row {
	return []Row{{
		Kind: TookOver, Level: Info,
		Means:  "Another node leads now.",
		Advice: "If nobody asked for that, look at the former leader.",
		Text: func(a Args) string {
			return fmt.Sprintf("node %s leads now, and has taken over %s", a.Node, count(a.Count, "volume"))
		},
	}, {
		Kind: NodeFenced, Level: Info, IsTechnical: true,
		Means: "A node follows the new leader now, and refuses commands of former leaders (fencing).",
		Text: func(a Args) string {
			return fmt.Sprintf("node %s follows the new leader (epoch %d)", a.Node, a.Epoch)
		},
	}, {
		Kind: NodeUnreachable, Level: Info,
		Means:  "The leader cannot reach a node.",
		Advice: "Look at the node and its network.",
		Text: func(a Args) string {
			if a.Case == Ended {
				return fmt.Sprintf("the connection to node %s is lost: %s", a.Node, a.Error)
			}
			return fmt.Sprintf("node %s cannot be reached: %s", a.Node, a.Error)
		},
		Guidance: absentNodeGuidance,
	}, {
		Kind: HandingOver, Level: Info,
		Means: "The leader hands over to another node.",
		Text: func(a Args) string {
			if a.Case == ByWitness {
				return fmt.Sprintf("the witness hands over to node %s", a.Node)
			}
			return fmt.Sprintf("the leader hands over to node %s", a.Node)
		},
	}, {
		Kind: LeaderAffinityMove, Level: Info,
		Means:  "The leadership moved to the node on the machine of the busiest host.",
		Advice: "`pmsapp leader affinity off` forbids it.",
		Text:   func(a Args) string { return a.Why },
	}, {
		Kind: HomeAway, Level: Info,
		Means:  "The leader has taken the home address of a node.",
		Advice: "It goes back when the node is healthy.",
		Text: func(a Args) string {
			why := map[Case]string{Silent: "the node does not answer", InMaintenance: "the node is in maintenance",
				Unfit: "the node is about to stop, or its network has a fault"}[a.Case]
			return fmt.Sprintf("the leader has taken %s, the home address of node %s: %s", a.Address, a.Node,
				cmp.Or(why, "the node cannot take it: "+a.Error))
		},
		Guidance: absentNodeGuidance,
	}, {
		Kind: HomeBack, Level: Info,
		Means: "A node has its home address again.",
		Text:  func(a Args) string { return fmt.Sprintf("node %s has its home address %s again", a.Node, a.Address) },
	}, {
		Kind: Yielding, Level: Info,
		Means: "The leader hands over, because another node can serve more volumes.",
		Text: func(a Args) string {
			return fmt.Sprintf("node %s is to lead: it reaches up-to-date replicas of more volumes than this node, "+
				"which reaches %d", a.Node, a.Count)
		},
	}, {
		Kind: LinkMTUBlackHole, Level: Warning,
		Warnings: []string{"link"},
		Means:    "A link drops large packets.",
		Advice:   "[Correct the MTU](RECOVERY.md#large-packets-are-lost).",
		Text: func(a Args) string {
			return fmt.Sprintf("packets of %d bytes are lost from node %s to node %s%s, and those of %d bytes pass: "+
				"correct the MTU of the switch ports; pmsapp status shows which", a.Total, a.From, a.To, a.inNetwork(),
				a.Bytes)
		},
		Guidance: func(a Args) Guidance {
			return Guidance{a.linkName() + " loses large packets",
				"Guests may be slow, and their replicas may not stay in sync.",
				"Give the switch ports and network cards of that link the same MTU.", showStatus}
		},
	}, {
		Kind: LinkRepaired, Level: Info,
		Means: "Large packets arrive again.",
		Text: func(a Args) string {
			return fmt.Sprintf("large packets pass again from node %s to node %s%s", a.From, a.To, a.inNetwork())
		},
	}, {
		Kind: LinkDown, Level: Warning,
		Warnings: []string{"link-down"},
		Means:    "One of the links between two nodes is down.",
		Advice:   "[Check the cable](RECOVERY.md#a-link-is-down).",
		Text: func(a Args) string {
			if a.Case == Partitioned {
				return a.link() + " is down, and the nodes hear each other only through a third node"
			}
			return a.link() + " is down, and the nodes reach each other by another network"
		},
		Guidance: func(a Args) Guidance {
			return Guidance{a.linkName() + " is down",
				stopsNone + "Their data takes another path, which may be slower.",
				"Check the cables, switches and firewalls between the two nodes.", "ip link"}
		},
	}, {
		Kind: LinkUp, Level: Info,
		Means: "A link that was down is used again.",
		Text:  func(a Args) string { return a.link() + " works again" },
	}, {
		Kind: SteppingDown, Level: Info,
		Means:  "A node neither leads nor serves, because of a fault of its port.",
		Advice: "Correct its MTU, or its cable.",
		Text: func(a Args) string {
			if a.Case == Ended {
				return fmt.Sprintf("node %s may lead although its network has a fault, because the other "+
					"nodes have elected no leader", a.Node)
			}
			if a.Network != "" {
				return fmt.Sprintf("node %s neither leads nor serves volumes while it is cut off%s", a.Node,
					a.inNetwork())
			}
			return fmt.Sprintf("node %s neither leads nor serves volumes while its network drops large packets", a.Node)
		},
		Guidance: absentNodeGuidance,
	}, {
		Kind: EpochRefused, Level: Info, IsTechnical: true,
		Means:  "A node knows a newer leader, so this one takes over again.",
		Advice: "Nothing, unless it happens often.",
		Text: func(a Args) string {
			return fmt.Sprintf("node %s has heard of a newer leader, so this one takes over again", a.Node)
		},
	}, {
		Kind: NodeDrained, Level: Info,
		Means:  "A drained node holds no replica any more.",
		Advice: "You can remove it: `pmsapp node remove`",
		Text:   func(a Args) string { return fmt.Sprintf("node %s holds no replica any more", a.Node) },
	}, {
		Kind: RemovalDone, Level: Info,
		Means:  "The leader has removed a pool or a node.",
		Advice: "Take it out of the configuration, or stop it.",
		Text: func(a Args) string {
			if a.Pool == "" {
				return fmt.Sprintf("node %s is replaced%s, and is removed from the cluster", a.Name,
					prefixed(" by ", a.To))
			}
			return fmt.Sprintf("%s of node %s is removed%s", a.pool(a.Pool), a.Name,
				prefixed(", and is replaced by ", cmp.Or(a.Disks[a.To], a.To)))
		},
	}, {
		Kind: CopyRefused, Level: Warning,
		WhyNoWarning: "The copy takes no part in the cluster, which cannot see whether it still runs. Each " +
			"attempt is reported.",
		Means:  "A copy of a node's machine was started, and refused.",
		Advice: "[Turn the copy off for good](RECOVERY.md#a-machine-was-copied-or-restored).",
		Text: func(a Args) string {
			return fmt.Sprintf("a copy of this machine was started at %s, and refused: turn it off for good; this "+
				"one goes on", a.Address)
		},
		Guidance: func(a Args) Guidance {
			return Guidance{"somebody has started a copy of the machine of " + a.Node + prefixed(" at ", a.Address),
				"None: the cluster has refused the copy.", "Turn the copy off for good.", ""}
		},
	}, {
		Kind: QuorumForced, Level: Warning,
		Warnings: []string{"node-away", "superseded", "split-brain"},
		Means:    "One of two nodes has forced quorum, and runs alone.",
		Advice:   "[Start the other one](RECOVERY.md#no-quorum-one-of-two-nodes-is-dead).",
		Text: func(a Args) string {
			text := fmt.Sprintf("node %s has forced quorum without node %s, so new writes have only one copy", a.Node,
				a.From)
			if a.Count > 0 {
				text += "; it cannot serve " + count(a.Count, "volume")
			}
			return text
		},
		Guidance: func(a Args) Guidance {
			return Guidance{"an admin has forced quorum, so " + a.Node + " runs alone",
				"New writes have only one copy." + when(a.Count > 0,
					" I/O is still paused for "+count(a.Count, "volume")+
						"."),
				"Start " + cmp.Or(a.From, "the other node") + " where it reaches " + a.Node + ", or replace it.",
				showStatus}
		},
	}, {
		Kind: JoinTokenUsed, Level: Warning, IsFromCatalog: true,
		WhyNoWarning: reportsAdminAction,
		Means:        "A machine has joined, and has the cluster's keys.",
		Advice: "If it is not yours, revoke the token (`pmsapp node token --revoke ID`) or remove the node. Then run " +
			"`pmsapp cluster rekey`.",
		Text: func(a Args) string {
			return a.Node + when(a.Address != "", " ("+a.Address+")") + " has joined, with the join token " + a.Name
		},
		Guidance: func(a Args) Guidance {
			return Guidance{"the machine " + a.Node + when(a.Address != "",
				" ("+a.Address+")") + " has joined the cluster",
				stopsNone + "That machine has the keys to their data.",
				"If it is yours, you need not do anything. Otherwise remove the node, and change the keys.",
				"pmsapp node list"}
		},
	}, {
		Kind: KeysChanged, Level: Info, IsFromCatalog: true,
		Means: "All nodes have new keys. The old keys are not accepted any more.",
		Text: func(Args) string {
			return "all nodes have new keys; those on removed nodes and old disks are not accepted any more"
		},
	}, {
		Kind: UpgradeFinished, Level: Info,
		Means: "No node can be downgraded to the former release.",
		Text: func(Args) string {
			return "the upgrade is finished: no node can be downgraded to the former release"
		},
	}, {
		Kind: LoopPanicked, Level: Warning,
		Warnings: []string{"loop-fails"},
		Means:    "Background work has hit a bug, and restarts.",
		Advice:   "Report it, with the file of `pmsapp support`.",
		Text: func(a Args) string {
			return fmt.Sprintf("the background work %q on node %s has hit a bug in pmsApp, and restarts; please "+
				"report it, with a support bundle (pmsapp support)", a.Name, a.Node)
		},
		Guidance: func(a Args) Guidance {
			return Guidance{"node " + a.Node + " has hit a bug in pmsApp", "None is known: the work has restarted.",
				"Report it, with a support bundle.", "pmsapp support"}
		},
	}, {
		Kind: LeftOut, Level: Warning,
		WhyNoWarning: "It is written when there is a quorum again, and events are recorded.",
		Means:        "While there was no quorum, a node had more events than it can keep.",
		Advice:       "The log of that node has the rest.",
		Text: func(a Args) string {
			return fmt.Sprintf("%d events could not be kept while there was no quorum: they are only in the log of "+
				"their node (journalctl -u pmsapp)", a.Count)
		},
		Guidance: func(Args) Guidance {
			return Guidance{"some events were not recorded while there was no quorum",
				"None: only the event log has a gap.",
				"If you need these events, read the logs of the nodes.", showNodeLog}
		},
	}}
}

func absentNodeGuidance(a Args) Guidance {
	return Guidance{"", "Guests are served by the other nodes, if these have their data.",
		"Unless you are restarting " + a.Node + ", check that it runs, and check its network.", showStatus}
}
