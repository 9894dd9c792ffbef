package fullpool

import "slices"

// plantedFaults returns the faults by the package whose tests must notice them.
func plantedFaults() map[string][]plantedFault {
	return map[string][]plantedFault{
		"replication/undo":          slices.Concat(faultsOfPruning(), faultsOfSpace(), faultsOfUnzeroedUnits()),
		"replication/replica":       slices.Concat(faultsOfReplica(), faultsOfWrites(), faultsOfScrambling()),
		"replication/poolfs":        faultsOfPoolFiles(),
		"replication/controller":    faultsOfController(),
		"systemtest/bench/datapath": faultsOfPasses(),
		"internal/catalog":          faultsOfCatalog(),
		"appliance/schedules":       faultsOfLocks(),
		"replication/snapshot": {{
			"the preflight takes the answer of any member", "TestPreflightNamesTheMemberThatCannotRead",
			"replication/snapshot/rollback_preflight.go", "cfg.Members = cfg.Nodes", "SAME; if ON { cfg = d.cfg }",
		}},
	}
}

const (
	prune    = "replication/undo/prune.go"
	commit   = "replication/undo/prune_commit.go"
	compare  = "replication/undo/prune_compare.go"
	graph    = "replication/undo/prune_graph.go"
	estimate = "replication/undo/prune_estimate.go"
	scramble = "replication/undo/log_scramble.go"
)

// faultsOfPruning change the content of snapshots (replication/undo/DESIGN.md, "Pruning").
func faultsOfPruning() []plantedFault {
	return []plantedFault{{
		"the live bytes are not flushed", "TestCrashPointsOfPruning",
		prune, "request.FlushLive(); err != nil",
		"func() error { if ON { return nil }; return request.FlushLive() }(); err != nil",
	}, {
		"the table is not flushed", "TestPrunedTableIsDurableBeforeItsHeader",
		commit, "w.end(), f.Flush())", "w.end(), func() error { if ON { return nil }; return f.Flush() }())",
	}, {
		"the headers are not flushed", "TestCrashPointsOfPruning",
		commit, "if err := l.replaceHeader(x, f, func(h *header) { h.table,",
		"if ON { f = &logFile{File: unflushed{f.File}, l: l, number: f.number} }; SAME",
	}, {
		"the oldest log is pruned first", "TestInterruptedPruningLeaksNoSpace",
		commit, "x, pruned := &p.graph[i], p.pruned[i]", "i := i; if ON { i = len(p.graph) - 1 - i }; SAME",
	}, {
		"a whole pruning frees only its own slots", "TestOnePruningFreesBothItsOwnSlotsAndThoseOfAnInterruptedOne",
		commit, "if freesAll", "SAME && !ON",
	}, {
		"the duplicate of a torn entry is pruned", "TestTornEntryKeepsItsDuplicate",
		compare, "\tc.markSpareCopies()\n", "if !ON { SAME }\n",
	}, {
		"checksums are compared", "TestPruningComparesBytes",
		compare, "yieldsLiveBytes(&e, c.files[i].storedBytes(&e), live)", "(ON || SAME)",
	}, {
		"pruned chunks still count as saved", "TestPrunedChunkIsSavedAgain",
		prune, "l.saved.Store(newChunkSet(size))", "if !ON { SAME }",
	}, {
		"RecoverSaved passes the boundary", "TestWriteDuringPruningKeepsTheSnapshot",
		"replication/undo/save_recover.go", "x != l.pruneBoundary", "(ON || SAME)",
	}, {
		"readers are not awaited", "TestPruningWaitsForReaders",
		prune, "l.awaitReaders(nil)", "if !ON { SAME }",
	}, {
		"the stamp of Unchanged stays", "TestPruningChangesTheStampOfUnchanged",
		prune, "l.repairCount.Add(2)", "if !ON { SAME }",
	}, {
		"dropped points are not ended", "TestEndedPointCannotBeReadOrReturn",
		prune, "; !x.isKept {", "; !x.isKept && !ON {",
	}, {
		"only the readers of the target count", "TestPruningKeepsWhatOtherPointsRead",
		graph, "g[i].isRead = g[i].isKept &&", "SAME (!ON || i == 0) &&",
	}, {
		"the leader's cursor decides", "TestPruningTrustsNoCursor",
		compare, "c.graph.markPruned(chunk, c.equalsLive)",
		"if ON { c.graph.markPruned(chunk, func(int) bool { return true }) } else { SAME }",
	}, {
		"Free restarts the comparison", "TestFreeDuringPruningChangesNoSnapshot",
		prune, "isWhole := request", "for _, x := range p.graph { if ON && x.isKept && !x.log.isWanted() { " +
			"p.compare(ctx, request) } }; SAME",
	}, {
		"a differing entry of a backup's base is pruned", "TestDiffWithKeptBaseHasWhatTheRollbackChanged",
		graph, "equalsLive(i)))", "(ON || equalsLive(i))))",
	}, {
		"Free changes the logs during a pruning", "TestFreeDuringPruningChangesNoSnapshot",
		"replication/undo/maintenance.go", "l.pruneBoundary != nil", "SAME && !ON",
	}, {
		"a larger copied log loses its end", "TestLargerCopiedLogKeepsItsEnd",
		graph, "int64(chunk) < x.ownFrom", "(ON || SAME)",
	}, {
		"the boundary is a snapshot point", "TestEndedPointCannotBeReadOrReturn",
		prune, "continuation: true", "continuation: !ON",
	}}
}

// faultsOfSpace make a rollback slow, or keep it from fitting.
func faultsOfSpace() []plantedFault {
	return []plantedFault{{
		"emptied logs stay", "TestRoundsLeaveNoLogsAndMergeNothing",
		commit, "x.log.header.table.entries == 0", "SAME && !ON",
	}, {
		"each round compares everything", "TestRoundComparesOnlyItsRange",
		compare, "return p.graph.eachChunk(", "if ON { request.Range = Range{0, p.l.opt.Live.Size()} }; SAME",
	}, {
		// The type is for the fault that flushes no headers.
		"a table needs free space", "TestPruningNeedsNoFreeSpace",
		commit, "func isNoSpace(err error) bool {",
		"type unflushed struct{ File }\nfunc (unflushed) Flush() error { return nil }\nSAME if ON { return false };",
	}, {
		"entries without bytes stay", "TestPruningWithoutFreeSpaceSurvivesPowerCuts",
		compare, "stored == nil", "SAME || (ON && !matchesChecksums(e, stored))",
	}, {
		"a deleted newest snapshot keeps its space", "TestDeletingTheNewestSnapshotFreesItsDuplicates",
		"replication/undo/maintenance.go", "x.isWorthRotating()", "(!ON && SAME)",
	}, {
		"the estimate keeps all before a locked snapshot", "TestEstimateOfRollback",
		estimate, "slices.Contains(plan.Kept, x.point.from)",
		"SAME || (ON && x.number <= l.logs[plan.Kept[len(plan.Kept)-1]].number)",
	}, {
		"the estimate asks for the space of the first tables", "TestEstimateCountsWhatALogFreesForItsTable",
		estimate, "freed += log.freedEarly - table", "if ON { log.freedEarly = 0 }; SAME",
	}, {
		"the estimate forgets the boundary", "TestEstimateAsksForTheFileOfTheBoundary",
		estimate, "!l.secureBoundary()", "!ON && SAME",
	}}
}

func faultsOfReplica() []plantedFault {
	return []plantedFault{{
		"the live bytes come from the cache", "TestPruningReadsPastTheCache",
		"replication/replica/snapshot_prune.go", "return r.read(b, off, checksum.Strict)",
		"if ON && r.cache.Get(r.number, b, off) { return nil }; SAME",
	}}
}

func faultsOfPasses() []plantedFault {
	const file = "replication/snapshot/rollback_in_place.go"

	return []plantedFault{{
		"ranges go back by their offsets", "TestRangesThatReturnSpaceComeFirst",
		file, "if !r.isFirstPass {", "if !r.isFirstPass || ON {",
	}, {
		"the first pass zeroes what a locked snapshot needs", "TestRangesThatReturnSpaceComeFirst",
		file, "return intersect(holes, changed),", "if ON { return holes, intersect(data, changed), err }; SAME",
	}, {
		"the second pass has no barrier", "TestEachPassBeginsWithTheBarrier",
		file, "if err := awaitEarlierWrites(r.live);", "if ON && !r.isFirstPass {} else SAME",
	}}
}

func faultsOfController() []plantedFault {
	const scope = "replication/controller/space_reclaim_scope.go"

	return []plantedFault{{
		"borrowed space costs snapshots", "TestBorrowedSpaceCostsNoSnapshot",
		scope, "return c.borrowers[tv.ID] > 0", "if ON { return false }; SAME",
	}, {
		"an unpruned replica costs snapshots", "TestReplicaThatAwaitsPruningCostsNoSnapshot",
		scope, "slices.Contains(x.Unpruned, p.Pool)", "!ON && SAME",
	}, {
		"an accepted loss still holds hosts", "TestAcceptedLossFinishesTheRollback",
		"replication/controller/snapshot_rollback_in_place.go", "if v.Rollback.AcceptLoss", "SAME && !ON",
	}, {
		"the target can be reclaimed during the preflight", "TestPreflightProtectsItsTarget",
		"replication/controller/snapshot_rollback_preflight.go", "d, err := r.OpenSnapshot(x)",
		"SAME; if ON { d, err = r.OpenSnapshotForBackup(x) }",
	}}
}

func faultsOfCatalog() []plantedFault {
	const rollback, discard = "internal/catalog/snapshot_rollback.go", "internal/catalog/snapshot_rollback_discard.go"

	return []plantedFault{{
		"a member may lack the target", "TestDiscardNeedsTheTargetOnEveryReplicaThatServes",
		discard, "!slices.Contains(x.CompleteIn, p.Pool)", "!ON && SAME",
	}, {
		"a force serves a half-restored disk", "TestDiscardNeedsTheTargetOnEveryReplicaThatServes",
		discard, "return v.Rollback != nil &&", "SAME !ON &&",
	}, {
		"a new target keeps the former safety snapshot", "TestDiscardReplacesARollbackWholly",
		rollback, "b.Rollback.Before = b.Rollback.To", "SAME; if ON && v.Rollback != nil { b.Rollback.Before = " +
			"v.Rollback.Before }",
	}, {
		"a share's rollback begins without its tree", "TestRollbackOfShareInstallsTreeFirstAndRefusesChanges",
		rollback, "if v.Share {", "if v.Share && !ON {",
	}}
}

func faultsOfLocks() []plantedFault {
	const file = "appliance/schedules/rewrite_watch.go"

	return []plantedFault{{
		"a guest can end the locking, and wait", "TestLockingStopsBeforeRollbackWouldNotFit",
		file, "b.Hold = []ids.ID{locked[0].ID, locked[len(locked)-1].ID}", "if !ON { SAME }",
	}, {
		"each volume's rollback has the pool to itself", "TestLockingStopsBeforeAllRollbacksTogetherWouldNotFit",
		"appliance/health/capacity/rewrite_rate.go", "needs += SpaceForRollback(r.Bytes, v.Size)",
		"if ON { needs = 0 }; SAME",
	}}
}

// faultsOfScrambling show another volume's bytes in a snapshot (replication/undo/DESIGN.md, "Scrambled logs").
func faultsOfScrambling() []plantedFault {
	return []plantedFault{{
		"only the checksum hides former bytes", "TestTornRunShowsNoFormerBytes",
		scramble, "end > first", "!ON && SAME",
	}}
}

// faultsOfUnzeroedUnits leave former bytes where no key hides them, or where entries are looked for.
func faultsOfUnzeroedUnits() []plantedFault {
	return []plantedFault{{
		"units with entries are not zeroed", "TestCrashPoints",
		"replication/undo/space_preallocate.go", "if err := allocate(t.f, sectors+",
		"if ON { t.allocateUnzeroed(step, sectors, slots) }; SAME",
	}, {
		"a plain log reuses a scrambled file", "TestOnlyScrambledLogsHaveFormerBytes",
		"replication/undo/space_file_reuse.go", "!x.header.key.IsZero()", "!ON && SAME",
	}}
}
