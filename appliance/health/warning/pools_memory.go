package warning

// OnlyInMemory warns of data that a restart would erase. Its subject is a pool. Its arguments name volumes, and
// snapshots as VOLUME@SNAPSHOT.
var OnlyInMemory = declare(declaration[Volumes]{
	Kind: "only-in-memory", Level: Warn, Delay: 15, View: "nodes", Topic: disks,
	Means: "A volume or a locked snapshot is in a pool in memory, and on no disk.", Example: VolumesOf([]string{"vm1"}),
	describe: func(s Subject, a Volumes) description {
		return description{
			summary: "is in memory, and has data that is on no disk",
			text:    s.String() + " is in memory, and no disk has a copy of " + a.describe(),
			steps:   []Step{briefly("Move it to a disk before a restart", replaceCommand(s))},
		}
	},
	effect:   stopsNone + "A restart or a power cut can erase that data.",
	resolved: "%s no longer has data that is on no disk",
	buttons: func(s Subject, _ Volumes) []Button {
		return []Button{guideButton("Move it to a disk…", "replace-disk", choices{"node": s.Node, "pool": s.Name})}
	},
})
