package main

import "time"

// This file says what the merge gate runs. "The merge gate" in docs/dev/TESTING.md has the reasons.

// A suite names tests by their stage, their directories and a pattern for their names. Empty fields match everything.
type suite struct{ stage, dirs, run string }

// systemSuite names tests of one package of system tests, in whatever stage they are.
func systemSuite(name, run string) suite {
	return suite{dirs: "systemtest/" + name, run: run}
}

// core runs for every change.
var core = []suite{
	{stage: "units"},
	{stage: "older-stored"},
	{stage: "simulation"},
	{stage: "race-units", dirs: "replication/mirror"},
	{stage: "race-units", dirs: "replication/delegation"},
	{stage: "race-units", dirs: "target"},
	{stage: "race-units", dirs: "nfs/share"},
	{stage: "race-soak"},
	{stage: "recovery"},
	{stage: "claims"},
	systemSuite("soak", "^TestSoak(Disks|Memory|Raw)$"),
	systemSuite("soak", "^Test(PlantedFaultsFit|BlockChecker)"),
	systemSuite("fullpool", "^TestPlantedFaultsFit"),
	systemSuite("release", "^TestNewestRelease"),
	systemSuite("clients", "^TestLibiscsi$"),
	systemSuite("guest", "^TestGuest(Multipath|TwoHosts)$"),
	systemSuite("backups", "^TestSiteLoss$"),
	systemSuite("standby", "^Test(WireGuard|EachCallOfTheAPI.*)$"),
	systemSuite("web", "^TestUse$"),
	systemSuite("admin", "^Test(Scripts|SplitBrain.*|Rejoin.*|ForceQuorum)$"),
	systemSuite("daemons", "^Test(BlackStart|DeposedLeader|FullPool|HungDisk|LoneNodeKnows.*|RotO.*)$"),
	systemSuite("bench/datapath", ""),
	systemSuite("peers", ""),
}

// changeBudget limits the listed costs of the tests that changed paths add to the core.
const changeBudget = 5 * time.Minute

// areas has the packages of system tests that a change below a path is most likely to break, the likeliest first. The
// longest path that matches counts. The import graph cannot choose, because all system tests start the whole program.
var areas = map[string][]string{
	"appliance":                 {"admin", "daemons"},
	"appliance/backup":          {"backups", "repository"},
	"appliance/extensions":      {"extensions", "standby", "backups"},
	"appliance/standby":         {"standby"},
	"appliance/health":          {"whatif", "monitoring", "daemons"},
	"appliance/hosts":           {"clients", "coexistence", "daemons", "locality", "overrides"},
	"appliance/monitor":         {"monitoring", "daemons"},
	"appliance/network":         {"linkfaults", "coexistence"},
	"appliance/setup":           {"web", "packages"},
	"appliance/storage":         {"admin", "daemons", "stories"},
	"appliance/storage/luks":    {"guest"},
	"appliance/storage/offline": {"extract"},
	"appliance/web":             {"web"},
	"cluster":                   {"admin", "daemons", "release", "witness"},
	"cmd":                       {"admin"},
	"go.mod":                    {"repository", "daemons"},
	"internal":                  {"admin", "daemons"},
	"internal/catalog":          {"admin", "release", "daemons"},
	"internal/filetree":         {"nfsclients", "guest"},
	"internal/iscsi":            {"initiator", "rig/libiscsi"},
	"nfs":                       {"nfsclients", "guest"},
	"packaging":                 {"packages"},
	"packaging/image":           {"appliances"},
	"plugin/csi":                {"csi"},
	"plugin/proxmox":            {"proxmox"},
	"plugin/vsphere":            {"vsphere"},
	"replication":               {"daemons", "admin", "rig/agedsite", "bench/site", "cheaphardware"},
	"replication/initiator":     {"initiator"},
	"systemtest/guest":          {"guest"},
	"systemtest/rig":            {"daemons"},
	"target":                    {"rig/libiscsi", "clients"},
}
