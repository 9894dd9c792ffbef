package check

import "github.com/pmsapp/pmsapp/appliance/health/warning"

// rule finds one kind of faults.
type rule struct {
	judge func(Facts) []Finding
	// status is the kind of warning by which `pmsapp status` reports the rule's fault on a running node. If it is
	// warning.Firewall or warning.Machine, the node repeats this rule periodically. For the other kinds, the node
	// detects the fault without this package.
	status warning.Kind
	silent string // why the status does not report the fault, if it does not
}

func rules() []rule {
	repeated := warning.Machine.Kind
	return []rule{
		{judge: Facts.checkIdentity, status: warning.StateDisk.Kind},
		{judge: Facts.checkStart, silent: "a running node has started, and writes these files itself"},
		{judge: Facts.checkSockets, status: repeated},
		{judge: Facts.checkPortmap, status: repeated},
		{judge: Facts.checkAdvertisedAddresses,
			silent: "it advises on the choice of an address, and the node follows a new one"},
		{judge: Facts.checkLinks, status: warning.DownLink.Kind},
		{judge: Facts.checkVirtualAddress, status: warning.VirtualAddress.Kind},
		{judge: Facts.checkStateDir, status: warning.StateDisk.Kind},
		{judge: Facts.checkForeignDisks, status: repeated},
		{judge: Facts.checkPools, status: warning.PoolFailed.Kind},
		{judge: Facts.checkActivation, status: warning.PoolNotAtBoot.Kind},
		{judge: Facts.checkFlushes, status: warning.FlushesIgnored.Kind},
		{judge: Facts.checkFlushLatency, silent: "it advises on the choice of a disk"},
		{judge: Facts.checkMemory, silent: "it advises on the size of the machine"},
		{judge: Facts.checkClock, status: warning.Clock.Kind},
		{judge: Facts.checkCluster,
			silent: "it repeats the status, and names changes of the file that wait for a restart"},
		{judge: Facts.host, status: repeated},
		{judge: Facts.checkBackupURL, status: warning.CatalogBackup.Kind},
		{judge: Facts.firewall, status: warning.Firewall.Kind},
	}
}

func (f Facts) host() []Finding     { return f.Host }
func (f Facts) firewall() []Finding { return f.Firewall }
