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
	Kind: "home-address", Level: Warn, Delay: 1, View: "nodes", Topic: network,
	Means: "A node cannot take a home address, or another host has it.", Example: HomeFault{Address: "ADDRESS"},
	part: func(a HomeFault) string { return a.Address },
	describe: func(s Subject, a HomeFault) description {
		return description{
			summary: "cannot use its home address " + a.Address,
			text:    fmt.Sprintf("%s, home address %s: %s", s, a.Address, a.Error),
			steps: []Step{
				detail("Find out which other machine has " + a.Address + ", and give it another address"),
				readLogStep(s.Name),
				advise("Fix that, or remove the address and add a free one", "pmsapp home-address remove "+a.Address),
			},
		}
	},
	effect:   "Guests whose host uses this address may be slower, or lose their storage.",
	resolved: "a fault of the home address of %s is fixed",
})
