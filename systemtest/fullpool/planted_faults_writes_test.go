package fullpool

const (
	writeBatch = "replication/replica/write_batch.go"
	newUnit    = "replication/poolfs/file_new_unit.go"
)

// faultsOfWrites break the order of a batch (replication/replica/DESIGN.md, "Writes in batches").
func faultsOfWrites() []plantedFault {
	return []plantedFault{{
		"the allocation bit goes with the first flush", "TestCloneCrashPoints",
		writeBatch, "slices.ContainsFunc(x.round, (*batchedWrite).hasHiddenParts)", "!ON && SAME",
	}, {
		"no failed flush is looked for after the first phase", "TestNoDataAfterFailedFirstPhase",
		writeBatch, "return r.brokenErr() // A failed flush", "if ON { return nil }; SAME",
	}, {
		"the response precedes the sequence number", "TestBurstCrashPoints",
		writeBatch, "case x.needs.sequence:", "case x.needs.sequence && !ON:",
	}, {
		"the data goes with the first flush", "TestBurstCrashPoints",
		writeBatch, "r.saveOldBytes(x)", "SAME; if ON { vfs.DoBatch(r.data, r.aioQueues(), x.plainWrites()) }",
	}}
}

// faultsOfPoolFiles lose a write on a whole disk, or show it the bytes of another volume.
func faultsOfPoolFiles() []plantedFault {
	return []plantedFault{{
		"a late write joins a running flush", "TestCallerThatComesDuringAFlushGetsAnother",
		"replication/poolfs/log.go", "want := fs.log.begun + 1", "SAME; if ON { want = fs.log.ended + 1 }",
	}, {
		"an unmapped unit goes back as zeroed", "TestCrashPoints",
		newUnit, "giveBack(u.at, false)", "giveBack(u.at, ON)",
	}, {
		"the map comes before the unit's data", "TestCrashPoints",
		newUnit, "if fs.log.ended < u.firstRun", "SAME && !ON",
	}}
}
