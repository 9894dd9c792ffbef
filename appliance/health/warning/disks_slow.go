package warning

// DiskSlow warns that guests wait for one disk far longer than for its mirror. Its subject is a pool.
var DiskSlow = declare(declaration[Disk]{
	Kind: "disk-slow", Level: Warn, Delay: 15, View: "nodes", Topic: disks,
	Means: "For a minute, writes have taken longer than `slow_write` on a disk, and eight times as long as on the " +
		"other replicas. It keeps its replicas, because it may only be busy.",
	Example: Disk{Node: "NODE", Pools: []string{"OLD"}},
	describe: func(s Subject, a Disk) description {
		return description{
			summary: "is slow",
			text: a.title() + " is slow: writes wait far longer for it than for the other replicas, so it is " +
				"overloaded or failing",
			steps: []Step{
				advise("Reduce the reads, backups, resyncs or volumes that only this disk has"),
				step("If it stays slow, add a new disk, and replace this one", replaceCommand(s)),
			},
		}
	},
	effect:   "Guests keep running, but their writes are slow.",
	resolved: "the warning about the slow disk of %s has ended",
	buttons:  func(_ Subject, a Disk) []Button { return a.replaceButtons() },
	isByHand: true,
})
