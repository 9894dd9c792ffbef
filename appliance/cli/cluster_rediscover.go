package cli

import (
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type clusterMeetCmd struct {
	Addresses []string `arg:"" name:"address" help:"The new address of another node, with or without its port; several are allowed." type:"ip-port"`
}

func (clusterMeetCmd) examples() []example {
	return []example{{line: "pmsapp cluster rediscover 192.168.1.12"}}
}

// Help implements kong.HelpProvider.
func (clusterMeetCmd) Help() string {
	return "Run this on one node's own machine."
}

func (cmd clusterMeetCmd) Run(e *env, c *api.Client) error {
	if err := c.Meet(e.ctx, cmd.Addresses); err != nil {
		return err
	}
	text := "pmsapp status shows the leader within a few seconds."
	if lack := e.awaitQuorum(c); lack != "" {
		text = lack
	}
	return e.done("The nodes have found each other. %s", text)
}

// awaitQuorum waits a few seconds for enough nodes to find each other to elect a leader. If the wait times out, it
// describes which nodes are missing. It returns "" on success, and also if the node has stopped answering.
func (e *env) awaitQuorum(c *api.Client) (lack string) {
	w, looks := waiter{pause: time.Second}, 0
	w.until(e.ctx, func() (bool, string, error) { // Ignore the error: each poll sets the result lack.
		s, err := c.Status(e.ctx, true)
		if lack = ""; err == nil {
			lack = describeMissingQuorum(s)
		}
		looks++
		return lack == "" || looks == 5, "", nil
	})
	return lack
}

// describeMissingQuorum says how many nodes are missing for the election of a leader. It is empty if there are enough.
func describeMissingQuorum(s api.Status) string {
	voters, alive := 0, 0
	for _, n := range s.Nodes {
		if n.Voter {
			voters++
			if n.State == api.NodeAlive {
				alive++
			}
		}
	}
	needed := voters/2 + 1
	if s.Leader != "" || voters == 0 || alive >= needed {
		return ""
	}
	return fmt.Sprintf("But no leader can be elected yet: only %d of the %d nodes that vote are there, and it takes "+
		"%d. Start the others. If they run, repeat the command with their new addresses.", alive, voters, needed)
}
