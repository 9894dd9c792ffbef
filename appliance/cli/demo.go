package cli

import "github.com/pmsapp/pmsapp/appliance/cli/demo"

type demoCmd struct {
	Data  string `help:"The directory for the nodes' data." default:"demo-data" env:"DATA" type:"path"`
	Image string `help:"A disk image to copy into the LUN." env:"IMAGE" type:"path"`
	Once  bool   `help:"Exit at the end, with status 0 on success." env:"ONCE"`
}

// Help implements kong.HelpProvider.
func (demoCmd) Help() string {
	return "To open the demo's link from another machine, type ssh -L PORT:127.0.0.1:PORT MACHINE there. PORT is " +
		"the port in the link, and MACHINE is the machine that runs the demo."
}

func (cmd demoCmd) Run(e *env) error {
	return demo.Run(e.ctx, demo.Config{Dir: cmd.Data, Image: cmd.Image, Once: cmd.Once, Out: e.Out})
}
