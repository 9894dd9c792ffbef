package check

import "github.com/pmsapp/pmsapp/appliance/health/warning"

// rule finds one kind of faults.
type rule struct {
	judge func(Facts) []Finding
	// status is the warning by which the status tells of such a fault on a later day. The running node repeats the
	// rules that have warning.Firewall or warning.Machine here. It finds the other warnings by means of its own.
	status warning.Kind
	silent string // why the status does not tell, if it does not
}

func rules() []rule {
	repeated := warning.Machine.Kind
	return []rule{
		{judge: Facts.node, status: warning.StateDisk.Kind},
		{judge: Facts.start, silent: "a running node has started, and writes these files itself"},
		{judge: Facts.sockets, status: repeated},
		{judge: Facts.portmap, status: repeated},
		{judge: Facts.reachable, silent: "it advises on the choice of an address, and the node follows a new one"},
		{judge: Facts.links, status: warning.DownLink.Kind},
		{judge: Facts.virtual, status: warning.VirtualAddress.Kind},
		{judge: Facts.state, status: warning.StateDisk.Kind},
		{judge: Facts.foreignDisks, status: repeated},
		{judge: Facts.pools, status: warning.PoolFailed.Kind},
		{judge: Facts.flushes, silent: "it advises on the choice of a disk"},
		{judge: Facts.memory, silent: "it advises on the size of the machine"},
		{judge: Facts.clock, status: warning.Clock.Kind},
		{judge: Facts.cluster, silent: "it repeats the status, and names changes of the file that wait for a restart"},
		{judge: Facts.host, status: repeated},
		{judge: Facts.openBackups, status: warning.CatalogBackup.Kind},
		{judge: Facts.firewall, status: warning.Firewall.Kind},
	}
}

func (f Facts) host() []Finding     { return f.Host }
func (f Facts) firewall() []Finding { return f.Firewall }
