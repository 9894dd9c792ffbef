package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// raceBuildFlags are those of program.BuildRace and of `make race-build`, so that nothing is compiled twice. With the
// tag testing, kopia derives the keys of new repositories at once. Reports of races need no DWARF.
const raceBuildFlags = "-race -tags testing -gcflags=all=-dwarf=false"

// startsGoroutines matches code that runs goroutines side by side. The detector makes a test ten to thirty times
// slower, and can find nothing in other packages.
var startsGoroutines = regexp.MustCompile(
	`(?m)^\s*go |\.Go\(|\bchan\b|AfterFunc\(|httptest\.New\w*Server\(|\.Parallel\(|synctest\.Test\(`)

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

// raceStage returns the unit tests under the race detector. They need the machine to themselves: beside the system
// tests they would starve, and their timeouts could not be told from real failures.
func raceStage() stage {
	// Without these settings each package would sleep for a second at its end, and the detector would get new pages
	// from the kernel for each buffer of some dozen KiB.
	const quick = "atexit_sleep_ms=100 clear_shadow_mmap_threshold=16777216 "
	return stage{name: "race-units", race: true, packages: units,
		except: append([]string{"internal/lint", "systemtest/runner"}, withGovmomi...),
		flags:  raceBuildFlags + " -timeout 60m",
		env:    slices.Concat(moreMemory, []string{"CGO_ENABLED=1", "GORACE=" + quick + knownRaces()}),
		skip:   raceless, short: true, sample: true, optional: true}
}

// knownRaces returns the detector's setting for the races in libraries that do no harm.
func knownRaces() string {
	top, _ := os.Getwd() // Without it the detector does not find the file, and says so.
	return "suppressions='" + filepath.Join(top, ".ci/known-races") + "'"
}
