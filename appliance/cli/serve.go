package cli

type serveCmd struct{}

func (serveCmd) examples() []example {
	return []example{{"Run the node:", "pmsapp serve"}}
}

func (serveCmd) Run(e *env) error {
	return e.runNode()
}
