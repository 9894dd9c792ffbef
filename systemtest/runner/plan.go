package main

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"runtime"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/systemtest/rig/debian"
)

// A stage is one `go test`, or one target of the Makefile.
type stage struct {
	name   string
	target string // the target of the Makefile; such a stage has no other fields

	packages  []string // directories; "dir/..." includes those below
	except    []string
	run, skip string // the patterns of `go test` for the names of tests
	flags     string // further flags of `go test` and of the tests
	env       []string

	short    bool // runs with -short
	sample   bool // takes fewer or other cases, so that another stage has to run the same tests in full
	optional bool // may leave out a test, because another stage runs it
	race     bool // takes only packages with goroutines
}

// A plan says which stages run, and in which order.
type plan struct {
	stages []string
	// beside run at the same time as stages, and get a processor only while those wait. So they do not disturb tests
	// that depend on timeouts.
	beside []string
	last   []string // run when both are through
	whole  bool     // it is a failure if a test has run in no stage, unless it is manual; an interrupted run resumes
	// selective plans run only the core of their stages, and what the changed paths add to it (gate.go).
	selective bool
	// onlyChanged plans test only the packages that have changed files, and not their importers (changed.go).
	onlyChanged bool
}

func (p plan) allStages() []string { return slices.Concat(p.stages, p.beside, p.last) }

var plans = map[string]plan{
	"test": {stages: []string{"format", "short", "repositories", "seeds", "failover", "stored"}},

	"test-changed": {stages: []string{"format", "short", "repositories"}, onlyChanged: true},

	// The gate lacks the stages that check the tests themselves, or compile further variants of the program.
	"gate": {
		stages: []string{"units", "older-stored", "system", "calm", "sites", "guest", "csi-image", "single-faults",
			"cheap", "stories", "recovery", "full-pool", "claims"},
		beside:    []string{"vet", "lint", "simulation", "race-build", "link"},
		last:      []string{"race-units", "race-soak"},
		selective: true,
	},
	// After the unit tests come the stages of which the gate runs nothing or little. They are the most likely to fail,
	// and each fix makes the whole run begin again.
	"test-all": {
		stages: []string{"units", "reach", "updates", "compose", "bites-real", "reworded", "limits", "recovery",
			"full-pool", "claims", "growth", "stories", "cheap", "single-faults", "full-link", "csi-image", "guest",
			"debian-12", "sites", "older-stored", "calm", "system"},
		beside: []string{"vet", "lint", "simulation", "race-build", "link", "bites-simulated"},
		last:   []string{"race-units", "race-soak"},
		whole:  true,
	},
	"test-packages": {stages: []string{"units", "older-stored", "system", "calm", "csi-image", "single-faults"}},
	"test-long": {
		stages: []string{"sites", "bites-real", "guest", "reworded", "cheap", "stories"},
		beside: []string{"race-build", "bites-simulated"},
		last:   []string{"race-units", "race-soak"},
	},
	"bites": {stages: []string{"bites-simulated", "bites-real"}},
	"race":  {stages: []string{"race-units", "race-soak"}},
}

// manual has the tests that test-all does not run, with the reason.
var manual = map[string]string{
	"systemtest/guest TestEncryptedLife":       "it boots guests for five minutes (-encryption)",
	"systemtest/guest TestEncryptedStart":      "it only measures (-encryption)",
	"systemtest/guest TestConversion":          "it boots guests for five minutes (-encryption)",
	"systemtest/guest TestConversionInTrouble": "it boots guests for five minutes (-encryption)",
	"systemtest/guest TestFileWork":            "it only measures (make bench-nfs)",
	"systemtest/guest TestJoinedPoolSpeed":     "it only measures (-joined-rounds)",
	"systemtest/guest TestPeers":               "it only measures (make bench-guest)",
	"systemtest/guest TestReconnect":           "it only measures",
	"systemtest/image TestAppliance":           "it boots emulated machines for half an hour (make image-test)",
	"systemtest/kubernetes TestKubernetes":     "it needs the programs of Kubernetes (make test-kubernetes)",
	"systemtest/kubernetes TestPodsKeepData":   "it needs the programs of Kubernetes (make test-kubernetes)",
	"systemtest/rig/libiscsi TestRecord":       "it records sessions for the fuzzer",
	"systemtest/sim TestForever":               "it does not end (make sim)",
	"systemtest/sim TestReplay":                "it repeats a seed that has failed",
	"systemtest/sim/treesim TestReplay":        "it repeats a seed that has failed",
	"systemtest/standby TestStandbyFigures":    "it only measures (make bench-standby)",
	"systemtest/stored TestWriteSite":          "it adds the site of a new release (-release)",
	"systemtest/web TestRecordAnswers":         "it records answers for the page's unit tests (-record)",

	"systemtest/locality TestOverloadCausesNoFailover": "its verdict depends on the machine (make overload)",
}

// units begins with the tests that wait most, so that they run beside the others.
var units = []string{"cluster/...", "replication/...", "internal/...", "target/...", "nfs/...", "appliance/...",
	"plugin/...", "packaging/...", "systemtest/runner"}

// opening are the unit tests that open many repositories. Without the tag testing they spend most of their time on
// deriving keys.
var opening = []string{"appliance/backup/repository", "appliance/backup/jobs"}

// withGovmomi are the packages of units that take long to compile, and have their tests in systemtest/vsphere.
var withGovmomi = []string{"plugin/vsphere/esxi", "plugin/vsphere/pmsapp-vsphere"}

// calm are the system tests that mostly wait, or have at most one cluster or browser at a time, which leaves the
// processors idle.
var calm = system("standby", "web", "packages", "release", "whatif", "monitoring", "witness", "rig/container", "csi",
	"initiator", "nfsclients", "bench/site", "failover", "vsphere", "extensions")

// apart matches the system tests that are manual, or have a stage of their own.
var apart = `^Test(Appliance.*|Bites|Reworded|Soak.*|Stories|Guest.*|SingleFaults|FaultsOnAFullLink)$|` +
	"^TestEachControlIsWithinReach$|" + patternOf(manualNames())

// manualNames returns the names of the manual tests, without their packages.
func manualNames() (names []string) {
	for test := range manual {
		_, name, _ := strings.Cut(test, " ")
		names = append(names, name)
	}

	return names
}

// csiImage matches the tests of plugin/csi that download Kubernetes' modules, or build the driver's image.
const csiImage = "^Test(Schemas|ImageIsReproducible)$"

// moreMemory makes tests that only compute faster, by more memory. Other tests keep the setting that the program has.
var moreMemory = []string{"GOGC=400"}

// busy keeps all processors busy, also while the tests of one package wait.
var busy = fmt.Sprint("-p ", runtime.GOMAXPROCS(0)+1)

var stages = []stage{
	{name: "format", target: "format"},
	{name: "short", packages: units, except: slices.Concat(opening, withGovmomi), flags: busy + " -timeout 15m",
		skip: slowUnitTests(), short: true, optional: true},
	{name: "repositories", packages: opening, flags: "-tags testing -timeout 15m", optional: true},
	{name: "seeds", packages: system("sim/..."), run: "^TestFixedSeeds$", flags: "-seeds 10", env: moreMemory,
		sample: true},
	{name: "failover", packages: system("failover")},
	{name: "stored", packages: system("stored"), run: "^Test(NewestSites|EachRelease)", flags: "-timeout 15m"},

	{name: "older-stored", packages: system("stored"), skip: apart, flags: "-parallel 4 -timeout 20m"},
	{name: "units", packages: units, skip: csiImage, flags: "-timeout 15m"},
	{name: "csi-image", packages: []string{"plugin/csi"}, run: csiImage, flags: "-timeout 15m"},
	// System tests wait most of their time. So three of a package run side by side, if they say that they may. More
	// of them starve each other, and leaders lose their quorum.
	{name: "system", packages: system("..."),
		except: slices.Concat(calm, system("sim/...", "runner", "recovery", "fullpool", "claims", "advice",
			"compose", "limits", "growth", "stored")),
		skip: apart, flags: "-p 1 -parallel 3 -timeout 1h"},
	{name: "calm", packages: calm, skip: apart, flags: "-p 2 -parallel 2 -timeout 25m"},
	{name: "single-faults", packages: system("locality"), run: "^TestSingleFaults$", flags: "-parallel 3 -timeout 2h"},
	{name: "full-link", packages: system("locality"), run: "^TestFaultsOnAFullLink$", flags: "-parallel 1 -timeout 2h"},
	{name: "recovery", packages: system("recovery"), flags: "-parallel 2 -timeout 2h"},
	{name: "full-pool", packages: system("fullpool"), skip: apart, flags: "-parallel 2 -timeout 25m"},
	{name: "claims", packages: system("claims", "advice"), flags: "-p 1 -parallel 4 -timeout 2h"},
	{name: "growth", packages: system("growth"), flags: "-timeout 30m"},
	{name: "cheap", packages: system("cheaphardware"), run: "^TestSoakCheap$", flags: "-timeout 25m"},
	{name: "stories", packages: system("stories"), run: "^TestStories$", flags: "-parallel 2 -timeout 60m"},
	{name: "guest", packages: system("guest"), run: "^TestGuest",
		flags: "-timeout 2h -parallel " + cmp.Or(os.Getenv("GUESTS"), "2")},
	{name: "debian-12", packages: system("guest", "packages"), run: "^Test(Guest(Multipath|Share)|Package)$",
		flags: "-p 1 -timeout 30m", env: []string{debian.Variable + "=" + debian.Previous}, sample: true},
	{name: "sites", packages: system("appliances", "soak"), run: "^Test(Appliances|Soak(Disks|Memory|Raw))$",
		flags: "-p 1 -timeout 25m"},
	{name: "updates", packages: system("appliances"), run: "^TestAppliance(Updates|FromDebian12)$",
		flags: "-timeout 45m"},
	{name: "compose", packages: system("compose"), flags: "-timeout 25m"},
	{name: "limits", packages: system("limits"), flags: "-timeout 45m"},
	{name: "reach", packages: system("web"), run: "^TestEachControlIsWithinReach$", flags: "-parallel 3 -timeout 1h"},
	{name: "bites-real", packages: system("sim/treesim", "sim/rotsim", "soak", "fullpool", "effects"),
		run: "^TestBites$", flags: "-p 1 -timeout 30m"},
	{name: "reworded", packages: system("daemons"), run: "^TestReworded$", flags: "-timeout 20m"},
	{name: "race-soak", packages: system("soak"), run: "^TestSoak$", flags: "-timeout 20m -races",
		env: []string{"GORACE=" + knownRaces()}},

	{name: "vet", target: "vet"},
	{name: "lint", target: "lint"},
	{name: "link", target: "link"},
	{name: "simulation", packages: system("sim/..."), skip: apart, flags: "-timeout 60m", env: moreMemory},
	{name: "bites-simulated", packages: system("sim", "sim/fencesim"), run: "^TestBites$", flags: "-timeout 60m",
		env: moreMemory},
	{name: "race-build", target: "race-build"},
	raceStage(),

	{name: "image-test", packages: system("image"), flags: "-timeout 2h"},
	{name: "test-proxmox", packages: system("proxmox"), run: "^Test(Life|Storage)$",
		flags: "-parallel 1 -timeout 20m -pve"},
}

// system returns the directories of packages of system tests.
func system(names ...string) (dirs []string) {
	for _, name := range names {
		dirs = append(dirs, "systemtest/"+name)
	}
	return dirs
}

// stageOf returns the stage with a name.
func stageOf(name string) (stage, bool) {
	i := slices.IndexFunc(stages, func(s stage) bool { return s.name == name })
	if i < 0 {
		return stage{}, false
	}
	return stages[i], true
}

// planOf returns the plan with a name, or one that has only the stage with that name.
func planOf(name string) (plan, error) {
	if p, ok := plans[name]; ok {
		return p, nil
	}
	if _, ok := stageOf(name); ok {
		return plan{stages: []string{name}}, nil
	}
	names := slices.Sorted(maps.Keys(plans))
	for _, s := range stages {
		names = append(names, s.name)
	}
	return plan{}, fmt.Errorf("there is no stage %q; choose one of %s", name, strings.Join(names, ", "))
}
