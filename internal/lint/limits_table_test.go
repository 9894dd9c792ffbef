package lint

// A statedLimit is a limit that README.md or docs/SIZING.md states.
type statedLimit struct {
	phrase string // as in the manual, with # in place of the value and its unit
	// value is a Go expression. Its names are constants of the package in dir, or fields in its DefaultLimits.
	dir, value string
	test       string // runs the limit at its value; the test's directory precedes its name, unless that is dir
}

const (
	catalogDir   = "internal/catalog"
	httplimitDir = "internal/httplimit"

	largestTest   = "systemtest/limits:TestLargestVolumeWorksInLargestCluster"
	settingsTest  = "systemtest/limits:TestClusterWorksWithMostSettings"
	commandsTest  = "systemtest/limits:TestSessionWorksWithMostAndLargestCommands"
	bodiesTest    = "systemtest/limits:TestAPITakesLargestBodies"
	filesTest     = "systemtest/limits:TestCatalogHoldsMostFiles"
	snapshotsTest = "systemtest/limits:TestVolumeWorksWithMostSnapshots"
	nfsTest       = "systemtest/limits:TestNodeWorksWithMostNFSConnections"
)

var statedLimits = []statedLimit{
	{"1 to # nodes", catalogDir, "MaxNodes", largestTest},
	{"1 to # replicas", catalogDir, "MaxReplicas", largestTest},
	{"replicas, and at most #", "appliance/volumes", "maxVolume", largestTest},
	{"A volume has at most #. LUN", "appliance/volumes", "maxVolume", largestTest},
	{"# volumes and shares", catalogDir, "MaxVolumes", "systemtest/limits:TestClusterWorksWithMostVolumes"},
	{"# hosts with", catalogDir, "MaxHosts", settingsTest},
	{"# iSCSI names", catalogDir, "MaxHostIQNs", settingsTest},
	{"# users", catalogDir, "MaxUsers", settingsTest},
	{"# tokens", catalogDir, "MaxAPITokens", settingsTest},
	{"# repositories", catalogDir, "MaxRepositories", "systemtest/limits:TestClusterTakesMostRepositories"},
	{"# receivers", catalogDir, "MaxReceivers", settingsTest},
	{"# connectors", catalogDir, "MaxConnectors", "TestConnectors"},
	{"# address groups", catalogDir, "MaxAddressGroups", settingsTest},
	{"groups of # members", catalogDir, "MaxGroupMembers", settingsTest},
	{"LUN numbers end at #", catalogDir, "MaxLUN", settingsTest},
	{"# initiators", catalogDir, "MaxInitiator", settingsTest},
	{"initiators and # addresses", catalogDir, "MaxSources", settingsTest},
	{"a share # rules", catalogDir, "MaxRules", settingsTest},

	{"up to # pools", catalogDir, "MaxPools", "systemtest/limits:TestNodeWorksWithMostPools"},
	{"# direct cables", catalogDir, "MaxLinks", "TestNodeTakesMostLinks"},
	{"# iSCSI sessions", "target", "Sessions", "systemtest/limits:TestNodeWorksWithMostSessions"},
	{"# discovery sessions", "target", "maxDiscoveries + 1", "TestTakesMostDiscoverySessions"},
	{"sessions, and # connections", "target", "Connections", "TestTakesMostConnections"},
	{"# commands in flight", "target", "Queue", "TestWindowHasMostCommands"},
	{"in flight, of up to # each", "target/scsi", "maxTransfer", commandsTest},
	{"slowed down when # of commands", "target", "Memory", commandsTest},
	{"or # of writes", "target", "Memory", commandsTest},
	{"# registrations", "internal/reservation", "MaxRegistrations", "TestLimits"},

	{"no valid token yet | #", httplimitDir, "maxAnonymous", "TestFloodFromManyAddressesOnlyDelaysOthers"},
	{"Up to # wait", httplimitDir, "maxWaiting", "TestFloodFromOneAddressLeavesPlacesForOthers"},
	{"replace those older than #", httplimitDir, "grace", "TestFloodFromManyAddressesOnlyDelaysOthers"},
	{"other connections | #", httplimitDir, "maxAuthenticated", "TestLongestIdleOfMostConnectionsIsClosed"},
	{"# small ones", httplimitDir, "maxReserved / callOverhead", "TestCallBeyondMostWaitsAndIsRefused"},
	{"# uploads", httplimitDir, "maxReserved / (callOverhead + 4<<20)", "TestCallBeyondMostWaitsAndIsRefused"},
	{"A call waits for up to #", httplimitDir, "maxReserveWait", "TestCallBeyondMostWaitsAndIsRefused"},
	{"uploads of #", "appliance/api", "MaxUpload", bodiesTest},
	{"JSON has at most #", "appliance/api", "maxBody", bodiesTest},
	{"that of a login #", "appliance/api", "maxAnonymousBody", bodiesTest},

	// These two are rounded down. A file with a name of 16 bytes takes 160 bytes, and under 48 if it is compressed.
	{"hold about # files", "internal/filetree", "MetaForNames / 160 / 100_000 * 100_000", filesTest},
	{"more than about # files", catalogDir, "MaxStagedTree / 48 / 100_000 * 100_000", filesTest},
	{"The catalog has # for", "internal/filetree", "MetaForNames", "systemtest/limits:TestSharesWorkWithFullCatalog"},
	{"A file has up to #", "internal/filetree", "MaxFile", "systemtest/limits:TestLargestFileWorksInLargestShare"},
	{"# hard links", "internal/filetree", "MaxLinks", "systemtest/limits:TestFileTakesMostHardLinks"},
	{"links and # locks", "internal/rangelock", "Max", "TestMax"},
	{"Shares with more than # files", "nfs/share", "manyFiles", "TestOnlyShareWithManyFilesLosesHalfOfReserve"},
	{"# NFS connections", "nfs/rpc", "Connections", nfsTest},
	{"# can come from one address", "nfs/rpc", "PerClient", nfsTest},
	{"# calls in flight", "nfs/rpc", "Calls", "TestConnectionTakesMostCalls"},
	{"any share get # connections", "nfs/rpc", "Unknown", nfsTest},
	{"and # from one address", "nfs/rpc", "PerUnknown", nfsTest},
	{"closed after #", "nfs/rpc", "Idle", "TestIdleConnectionIsClosedAtDefaultTime"},

	{"at most # snapshots", catalogDir, "MaxSnapshots", snapshotsTest},
	{"count towards the #", catalogDir, "MaxSnapshots", snapshotsTest},
	{"The cluster can have # snapshots", catalogDir, "MaxAllSnapshots",
		"systemtest/limits:TestClusterWorksWithMostSnapshots"},
	{"# schedules", catalogDir, "MaxSchedules", settingsTest},
	{"# snapshots can be exported", catalogDir, "MaxSnapshotExports", settingsTest},
	{"# patterns", catalogDir, "MaxPatterns", settingsTest},
	{"keeps up to # snapshots", "internal/schedule", "MaxKept", settingsTest},
}

// noLimits are the phrases whose numbers stand among the limits, but are none.
var noLimits = []string{"NFS 3", "NFS 4", "gets 503", "takes 112 bytes", "plus 32 bytes", "from 75 % on",
	"with 100,000 long symbolic links",

	// These are measurements, and amounts of memory or of repeated work.
	"up to 4.2 s", "up to 32 MiB", "up to 544 MiB", "up to 96 MiB", "up to 384 MiB", "up to 64 MiB", "up to 2 minutes",
	"up to 10 minutes", "up to 4 MiB around", "1 to 3 % on"}
