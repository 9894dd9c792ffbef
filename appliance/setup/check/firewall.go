package check

import (
	"io/fs"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/config"
)

var (
	firewallOn   = regexp.MustCompile(`(?m)^\s*enable:\s*[1-9]`)
	firewallOff  = regexp.MustCompile(`(?m)^\s*enable:\s*0`)
	firewallOpen = regexp.MustCompile(`(?m)^\s*policy_in:\s*ACCEPT`)
	// firewallRule matches a rule that lets ports in. A rule that is switched off begins with "|".
	firewallRule = regexp.MustCompile(`(?m)^\s*IN ACCEPT [^#\n]*-dport ([\d,:]+)[^#\n]*`)
)

// Firewall warns if Proxmox' firewall is on, and has no rule for a port of the node. It reads the firewall's files
// below root. Rules without ports may let the other machines in all the same.
func Firewall(root fs.FS, c config.Config) (out []Finding) {
	cluster, _ := fs.ReadFile(root, "etc/pve/firewall/cluster.fw")
	host, _ := fs.ReadFile(root, "etc/pve/local/host.fw")
	if !firewallOn.Match(cluster) || firewallOpen.Match(cluster) || firewallOff.Match(host) {
		return nil
	}
	rules := firewallRule.FindAllStringSubmatch(string(cluster)+"\n"+string(host), -1)
	for _, network := range []string{"tcp", "udp"} {
		var closed []string
		for _, s := range wanted(c) {
			_, port, _ := net.SplitHostPort(s.Addr)
			opens := func(rule []string) bool {
				return slices.Contains(strings.Fields(rule[0]), network) && hasPort(rule[1], port)
			}
			if s.Network == network && !slices.ContainsFunc(rules, opens) && !slices.Contains(closed, port) {
				closed = append(closed, port)
			}
		}
		if list := strings.Join(closed, ","); list != "" {
			out = append(out, found(Warning, "host", "type this on one host, with the network of the hosts and nodes "+
				"as NETWORK: pvesh create /cluster/firewall/rules --type in --action ACCEPT --enable 1 --source "+
				"NETWORK --proto "+network+" --dport "+list,
				"the firewall of Proxmox is on, and has no rule for %s to %s", strings.ToUpper(network), list))
		}
	}
	return out
}

// hasPort reports whether a list such as "22,7443:7460" has a port.
func hasPort(list, port string) bool {
	number := func(s string) int {
		n, _ := strconv.Atoi(s)
		return n
	}
	return slices.ContainsFunc(strings.Split(list, ","), func(part string) bool {
		from, to, _ := strings.Cut(part, ":")
		return number(from) <= number(port) && number(port) <= max(number(from), number(to))
	})
}
