package cli

type serveCmd struct{}

func (serveCmd) examples() []example {
	return []example{{"Run the node:", "pmsapp serve"}}
}

// Help implements kong.HelpProvider.
func (serveCmd) Help() string {
	return "Starting a node takes seconds, and so does a new leader's take-over. Both take longer with more " +
		"volumes, and with more data in pools on block devices. An interrupted start or take-over begins " +
		"again.\n\n" +
		"If you limit the service with systemd's MemoryMax= or MemoryHigh=, the setting read_cache is a " +
		"percentage of that limit. The systemd unit's helper services check the disks and the machine, and delay " +
		"a shutdown until Proxmox guests have stopped.\n\n" +
		"A storage node that does not run as root needs CAP_NET_ADMIN and CAP_NET_RAW for the virtual address, " +
		"CAP_NET_BIND_SERVICE for port 111, and CAP_SYS_RESOURCE for the reserved space of file systems.\n\n" +
		"If an address in pmsapp.toml is a host name and no name server answers, the node uses the last IP " +
		"address that it knows for that name. A node that has lost its catalog renames what is left of it to " +
		"catalog.db.lost-TIME."
}

func (serveCmd) Run(e *env) error {
	return e.runNode()
}
