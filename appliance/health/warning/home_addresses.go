package warning

import "fmt"

// HomeFault has the arguments of the warning HomeAddress.
type HomeFault struct {
	Node    string `json:"-"`
	Address string `json:"address"`
	Error   string `json:"error"`
}

// HomeAddress warns that a home address cannot be used. Its subject is the node that is to have a home address.
var HomeAddress = declare(declaration[HomeFault]{
	Kind: "home-address", Level: Warn, Delay: 1, View: "nodes", Topic: network, Cases: []Case{
		{"A node cannot take a home address, or another host has it.", "Replace the home address."}},
	part: func(a HomeFault) string { return a.Address },
	brief: func(_ Subject, a HomeFault) Brief {
		return NewBrief("cannot use its home address "+a.Address, "Remove that address, and add a free one.",
			"pmsapp home-address remove", a.Address)
	},
	text: func(s Subject, a HomeFault) string {
		return fmt.Sprintf("%s, home address %s: %s; fix that, or run pmsapp home-address remove %s, and add "+
			"another one", s, a.Address, a.Error, a.Address)
	},
	effect:   "Guests whose host uses this address may be slower, or lose their storage.",
	resolved: "a fault of the home address of %s is fixed",
	steps: func(s Subject, a HomeFault) []Step {
		return []Step{
			step("Find out which other machine has " + a.Address + ", and give it another address."),
			readLogStep(s.Name),
			step(`Or remove the home address under "Nodes and pools", and add another one.`),
		}
	},
})
