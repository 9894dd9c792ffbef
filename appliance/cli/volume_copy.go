package cli

// volumeCopyCmd creates a clone of what a volume is now.
type volumeCopyCmd struct {
	Volume string `arg:"" help:"The volume to copy. Hosts may go on using it."`
	Name   string `arg:"" help:"The copy's name: letters, digits, and - _ . between them."`
	Linked bool   `help:"Share the data instead of copying it: clone flatten can do that later."`
	cloneFlags
}

func (volumeCopyCmd) examples() []example {
	return []example{{line: "pmsapp volume copy vm1 vm2"}}
}

func (cmd volumeCopyCmd) Run(e *env) error {
	n, err := cmd.request(cmd.Volume, cmd.Name)
	if err != nil {
		return err
	}
	n.Flatten = !cmd.Linked
	return e.clone(n)
}
