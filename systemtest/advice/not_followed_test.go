package advice

import "github.com/pmsapp/pmsapp/appliance/health/warning"

// notFollowed says why no story follows the advice of a kind of warning.
func notFollowed() map[warning.Kind]string {
	const (
		cable       = "a person has to repair a cable, a switch or a firewall"
		configFile  = "a person has to edit a node's configuration file"
		onConnector = "the remedy is on ESXi, or on the machine of the connector"
		onProxmox   = "the remedy is on the guest's Proxmox host"
		onBucket    = "the remedy is a setting of the bucket, at its provider"
		inGuests    = "the command needs LVM or md, so systemtest/guest follows it"
		onlyShows   = "its command shows the cause, on which the remedy depends"
		smart       = "only a real disk reports SMART data; the story of pools follows the same command"
	)

	return map[warning.Kind]string{
		// No command of pmsApp is the remedy.
		"no-leader":              "a person has to switch nodes on, or repair the network",
		"node-away":              "a person has to switch the machine on, and systemd starts the node",
		"firewall":               "the command is one of the machine's firewall",
		"host-secret":            "the host has to log in again; TestHostWithAFormerSecretHasNoFailoverPath does that",
		"link":                   cable,
		"link-down":              cable,
		"clock":                  "the command sets the machine's clock, which all nodes of a test share",
		"power":                  "a person has to check the UPS",
		"state-disk":             "a person has to delete foreign files, or replace the machine",
		"layer-full":             inGuests,
		"layer-low":              inGuests,
		"layer-degraded":         inGuests,
		"layer-unwatched":        inGuests,
		"pool-not-at-boot":       inGuests,
		"pool-inactive":          inGuests,
		"flushes-ignored":        inGuests,
		"pool-unused":            configFile,
		"catalog-backup":         configFile,
		"catalog-sheet":          "a person has to type the key back, as TestCatalogCopyHasNoSecretInClear does",
		"secret-missing":         "it needs the secrets, and TestRestoreWithoutTheKeyKeepsLoginsClosed follows it",
		"catalog-full":           "the users of shares have to remove files",
		"several-writers":        "the remedy is on the Windows hosts",
		"target-barred":          "the remedy is on the hosts",
		"last-copy":              "a person has to bring a disk back, or to read it with the node stopped",
		"clone-source":           "a person has to bring disks back",
		"releases":               "the remedy is to install a package on each node",
		"upgrade-waits":          "the remedy is to install a package on each node",
		"loop-fails":             "only a fix of the bug ends it; its command collects the report",
		"repository-expiry":      onBucket,
		"repository-lock":        onBucket,
		"repository-versions":    onBucket,
		"guest-backup-missing":   "it needs a Proxmox host that reports its guests",
		"guest-partly-backed-up": onProxmox,
		"guest-proof-failed":     onProxmox,
		"guest-freeze-fails":     onProxmox,
		"connector-silent":       onConnector,
		"connector-login":        onConnector,
		"connector-certificate":  onConnector,
		"connector-licence":      onConnector,
		"connector-host":         onConnector,

		// The command is only the first step.
		"two-voters":          "its command makes a token, with which a person lets another machine join",
		"two-primaries":       "a person has to choose the site whose data counts",
		"only-in-memory":      "its advice is that of pool-place",
		"volume-withheld":     "a person has to know that the former cluster is off, as in systemtest/backups",
		"lost-writes":         "a person has to get data back from the snapshot that its command shows",
		"backup-damaged":      "its command shows what is lost, which a person has to restore in the guest",
		"backup-older":        "its command lists the backups, of which a person deletes the marked ones",
		"schedule-limit":      "its command lists the schedules, and a person has to choose what they keep",
		"volume-waits":        onlyShows,
		"resync-stuck":        onlyShows,
		"machine":             onlyShows,
		"unlocking":           onlyShows,
		"encryption":          onlyShows,
		"schedule":            onlyShows,
		"heartbeat":           onlyShows,
		"backup-overdue":      onlyShows,
		"backup-restore":      onlyShows,
		"repository-cleaning": onlyShows,
		"standby-behind":      onlyShows,
		"failover-blocked":    onlyShows,

		// It takes too long to raise the warning.
		"receiver":        "it begins after five minutes of failures",
		"import-stalled":  "it begins after an hour",
		"schedule-paused": "it begins after a day",
		"scrub-overdue":   "it begins when a scrub is days late",
		"pool-fills":      "it needs a week of history; the story of space follows the same command for pool-low",

		// These sites cannot raise the warning at will.
		"snapshot-differs":    "it needs replicas that differ although each fits its checksums",
		"disk-slow":           "it needs a disk that is overloaded for a minute; disk-failing has the same command",
		"disk-worn":           smart,
		"disks-wear-together": smart,
		"update-failed":       "it needs appliances that update themselves with apt",

		"installation-failed":  "TestAptKeepsWorkingForYears has the real apt for it",
		"source-unreadable":    "it needs 14 days without an apt source",
		"source-key-expiring":  "TestAptKeepsWorkingForYears has the real apt for it",
		"boot-loader-outdated": "it needs a machine with Secure Boot",

		"target-name":     "only an older release has accepted names that differ only in case",
		"clone-chain":     "the leader begins the flatten by itself, which ends the warning",
		"snapshot-copies": "the leader copies the snapshots by itself, unless a pool is full",
		"virtual-address": "it needs a network in which a node cannot take the address, and loopback is none",
		"home-address":    "it needs a network in which another machine has the address, and loopback is none",
		"site-suspended":  "it needs a pair of sites, of which the primary has lost its catalog or its quorum",
		"backup-check":    "the leader repeats the backup by itself (TestRepositoryFaults in systemtest/backups)",
		"backup-fails":    "it needs a backup that fails for one volume while its repository works",

		// Another test has the costly site that the warning needs, and runs the same command.
		"host-path":           "TestAdviceForAMountAtANodesOwnAddressWorks in systemtest/claims",
		"data-unreadable":     "TestUnreadableDataWarns in systemtest/daemons",
		"disk-failing":        "TestADiskThatKeepsNeedingRepairsIsFailing in systemtest/daemons",
		"credential-expiring": "TestATokenInUseWarnsOfItsExpiry in systemtest/daemons",
		"mount-refused":       "TestAbsentFieldsAreSafe in systemtest/admin",
		"former-locks":        "TestRestartedHostGetsItsLocksBack in systemtest/daemons",
		"share-clock":         "TestWrongClockLeavesNothingBehind in systemtest/admin",
		"uncertain-files":     "TestNoWayBackInTimeServesAnotherFilesBytes in systemtest/admin",
		"split-brain":         "TestSplitBrainOfBusySurvivorIsRescued in systemtest/admin",
		"catalog-differs":     "TestTheCatalogOfTheOthersIsKept in systemtest/admin",
		"leftover-replica":    "TestLeftoverReplicaIsListedAndDeleted in systemtest/admin",
		"repository-writer":   "TestSiteLoss in systemtest/backups",
		"protection-reduced":  "TestReductionsAreAnnounced in systemtest/backups",
		"upgrade":             "TestOlderSitesOpenWhole in systemtest/stored",
	}
}
