package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// racePass says in which of its two passes the race detector runs.
//
// The early pass gets a processor only while the system tests wait, so a test with a time limit cannot be judged
// there. Only a race fails it. The other pass has the machine to itself. It takes the packages that have not passed,
// and there every failure counts.
type racePass int

const (
	early racePass = iota + 1
	rest
)

// startsGoroutines matches code that runs goroutines side by side. The detector makes a test ten to thirty times
// slower, and can find nothing in other packages.
var startsGoroutines = regexp.MustCompile(
	`(?m)^\s*go |\.Go\(|\bchan\b|AfterFunc\(|httptest\.New\w*Server\(|\.Parallel\(|vtime\.Test\(`)

// racelessTests have no goroutines, only check texts or costs, or repeat the calls of other tests at each step.
var racelessTests = strings.Fields(`AgainstModel AgePool BusySnapshot Chaos ChaosServers CommandsAboutAllVolumesAreLinear
	Compression CorruptLog Damage DamagedPool DenseResync EndsLostDuringCheckpoint EndsLostDuringPartition EveryCrash
	EveryEmptyValue EveryWarningIsMailed EvictLeaves Examples FaultAtEveryStep ForeignDevice FullTrees GivenFiles
	GovmomiStaysApart HeaderBackupsInKeyChange HyperV ImagePasses IncrementalSave IncrementalSnapshots Inspect
	JournalCrashes LargePool LinesOfSettings ListingWhileItChanges MemoryOfRuns NamedFieldsExist OldSnapshotCost OpenAPI
	PlantedFaults PoolMoves QuietSnapshot ReceiveMemory ReclaimWithManyVolumes ReconcileCost RefusedDevices RenewCrashes
	Requests ResyncCost ReusedDisk RunsOfUnits RunsStayInCapacity ScansAreLinear SecondRunChangesNothing SelfCheck
	SelfClone SixtyDays SnapshotCrashes TreeCompaction UnchangedYear UnitMap UntrustedText WhatIfAgrees WholeTreeMemory`)

// raceless matches these tests, those that crash at each point, and those that plant bugs.
var raceless = `^Test(` + strings.Join(racelessTests, "|") + `)$|CrashPoints|Bites?$`

func raceStage(name string, pass racePass) stage {
	// Without these settings each package would sleep for a second at its end, and the detector would get new pages
	// from the kernel for each buffer of some dozen KiB.
	const quick = "atexit_sleep_ms=100 clear_shadow_mmap_threshold=16777216 "
	return stage{name: name, race: pass, packages: units,
		except: append([]string{"internal/lint", "systemtest/runner"}, withGovmomi...),
		// With the tag testing, kopia derives the keys of new repositories at once. Reports of races need no DWARF.
		// program.BuildRace has the same flags, so that nothing is compiled twice.
		flags: "-race -tags testing -gcflags=all=-dwarf=false -timeout 60m",
		env:   slices.Concat(moreMemory, []string{"CGO_ENABLED=1", "GORACE=" + quick + knownRaces()}),
		skip:  raceless, short: true, sample: true, optional: true}
}

// knownRaces returns the detector's setting for the races in libraries that do no harm.
func knownRaces() string {
	top, _ := os.Getwd() // Without it the detector does not find the file, and says so.
	return "suppressions='" + filepath.Join(top, ".ci/known-races") + "'"
}
