package recovery

import (
	"fmt"
	"os"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/rig/agedsite"
)

func meet(r *trial) {
	nodes := r.Running()
	r.CutPower(nodes...)

	for _, node := range nodes {
		r.editConfig(node, func(c *config.Config) {
			for _, address := range []*string{&c.Address.Cluster, &c.Address.API, &c.Address.Portal, &c.Address.NFS} {
				*address = withHost(*address, 21+node)
			}
		})
	}
	r.Start(nodes...)

	introduce := func() {
		machines := r.Cluster.Nodes
		r.Run("cluster rediscover %s %s", machines[node2].Config.Address.Cluster,
			machines[witness].Config.Address.Cluster)
	}

	// The command returns before a leader has recorded the new addresses.
	r.afterOutage = introduce
	r.interrupt(node1, introduce)
}

func changeVirtualAddress(r *trial) {
	oldHost, _, _ := strings.Cut(r.Cluster.Virtual, ":")
	newPortal := withHost(r.Cluster.Virtual, 120)

	restart := func(node int, former string) {
		r.editConfig(node, func(c *config.Config) {
			c.Virtual.Portal = newPortal
			c.Virtual.Former = former
		})
		r.Must(r.Cluster.Terminate(node, agedsite.Timeout))
		r.Start(node)
	}

	r.interrupt(node1, func() { restart(node2, oldHost) })
	r.admin("cluster wait")
	restart(node1, oldHost)
	r.admin("cluster wait")
	r.WaitGuest()

	r.StopGuest()
	r.Cluster.Virtual = newPortal
	r.StartGuest()

	for _, node := range []int{node1, node2} {
		restart(node, "")
		r.admin("cluster wait")
	}
}

// withHost replaces the last byte of the IP address in "IP:port", so the result is in the site's own network.
func withHost(address string, host int) string {
	_, port, _ := strings.Cut(address, ":")

	return fmt.Sprintf("%s.%d:%s", address[:strings.LastIndex(address, ".")], host, port)
}

func (r *trial) editConfig(node int, edit func(*config.Config)) {
	machine := r.Cluster.Nodes[node]
	edit(&machine.Config)

	text, err := machine.Config.Text()
	r.Must(err)
	r.Must(os.WriteFile(machine.File, text, 0o600))
}
