package cli

type serveCmd struct{}

// Help implements kong.HelpProvider.
func (serveCmd) Help() string {
	return "A storage node that does not run as root needs CAP_NET_ADMIN and CAP_NET_RAW for the virtual address, " +
		"CAP_NET_BIND_SERVICE for port 111, and CAP_SYS_RESOURCE for the reserved space of file systems."
}

func (serveCmd) Run(e *env) error {
	return e.runNode()
}
