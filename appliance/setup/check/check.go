// Package check finds faults that would stop a node or lose data, before that happens: in its configuration file, on
// its machine, and in its cluster. Run (facts.go) collects the facts, and changes nothing. Judge, which is pure,
// decides what they mean. Each subject has a file rule_*.go. rules.go lists the rules, and recheck.go repeats some of
// them for the status of a running node.
package check

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
)

// Severity says how much a finding matters.
type Severity string

const (
	// Error is for a fault that keeps the node from starting, keeps hosts from their data, or would lose data.
	Error Severity = "error"
	// Warning is for a fault that does no harm now, but may later.
	Warning Severity = "warning"
)

// Finding is a fault that should be corrected.
type Finding struct {
	Severity Severity `json:"severity"`
	// The key in the configuration file, or "file", "memory", "clock", "cluster", "host".
	About string `json:"about"`
	Text  string `json:"text"`
	Do    string `json:"do,omitempty"` // what to do about it

	command string // the end of Do, if that is a command
}

// withCommand adds the command that corrects the fault.
func (f Finding) withCommand(command string) Finding {
	f.Do, f.command = f.Do+": "+command, command
	return f
}

// Report has all findings, errors first.
type Report struct {
	File     string    `json:"file"`
	Node     string    `json:"node,omitempty"` // the node's name; empty if the file cannot be read
	Runs     bool      `json:"runs"`           // the node of this state directory is running
	Findings []Finding `json:"findings"`
}

// Errors counts the findings that are errors.
func (r Report) Errors() (n int) {
	for _, f := range r.Findings {
		if f.Severity == Error {
			n++
		}
	}
	return n
}

// Facts is what Run has collected about the configuration, the machine and the cluster. Judge derives the findings from
// it.
type Facts struct {
	Config  config.Config // with addresses in place of host names
	Node    Identity
	Runs    bool // a running node has the state directory open
	State   Dir
	Start   Start
	Pools   []Pool
	Sockets []Socket
	Rpcbind error // why the machine's rpcbind cannot stand in, if another program has the portmapper's port
	Virtual error // why this machine could not take the virtual address; nil: it could
	// The addresses of this machine, without the floating ones.
	Own      []string
	Machine  Machine
	Status   *api.Status // the status of the cluster; nil: it did not answer
	Host     []Finding   // the findings in the files of the machine
	Firewall []Finding
	Settings []Finding // the settings of the machine that endanger the pools or the state

	// These say that an admin has set the virtual address or the catalog's copies, so that the file's are not used.
	IsVirtualOverridden, IsBackupOverridden bool
}

// Judge returns the faults that the facts show, errors first.
func Judge(f Facts) (all []Finding) {
	for _, r := range rules() {
		all = append(all, r.judge(f)...)
	}
	slices.SortStableFunc(all, func(a, b Finding) int { return cmp.Compare(rank(a), rank(b)) })
	return all
}

func rank(f Finding) int {
	if f.Severity == Error {
		return 0
	}
	return 1
}

func newFinding(s Severity, about, do, text string, a ...any) Finding {
	return Finding{Severity: s, About: about, Text: fmt.Sprintf(text, a...), Do: do}
}

// checkCluster returns the warnings of the cluster itself, and the settings in the file that the running node does not
// use yet.
func (f Facts) checkCluster() (out []Finding) {
	s := f.Status
	if s == nil {
		if f.Runs {
			return []Finding{newFinding(Warning, "cluster", "its log says why: journalctl -u pmsapp",
				"the node is running, but does not answer")}
		}
		return nil
	}
	for _, w := range s.Warnings {
		if !slices.ContainsFunc(s.Alerts, func(a api.Alert) bool { return a.Text == w && f.duplicatesAlert(a) }) {
			out = append(out, newFinding(Warning, "cluster", "", "%s", w))
		}
	}
	virtual := f.Config.Virtual.Portal
	switch {
	case s.Virtual == virtual || f.Node.Witness:
	case f.Runs && s.Answered == f.Config.Name:
		out = append(out, newFinding(Warning, "virtual.portal", "restart the node",
			"the file says %s, and the node runs with %s", orNone(virtual), orNone(s.Virtual)))
	default:
		out = append(out, newFinding(Error, "virtual.portal", "make it the same in pmsapp.toml on every storage node",
			"the file says %s, and node %s has %s: hosts would lose the address with the leader", orNone(virtual),
			s.Answered, orNone(s.Virtual)))
	}
	if f.Node.Cluster.IsZero() {
		for _, n := range s.Nodes {
			if n.Name == f.Config.Name {
				out = append(out, newFinding(Error, "name", "choose another", "the cluster has a node %s", n.Name))
			}
		}
	}
	return append(out, duplicateAddresses(s.Nodes)...)
}

// duplicatesAlert reports whether an alert in the cluster's status is about a fault of this machine that Judge detects
// by another rule. Such an alert is left out, so that the fault is not reported twice.
func (f Facts) duplicatesAlert(a api.Alert) bool {
	for _, row := range []warning.Of[warning.Finding]{warning.Firewall, warning.Machine} {
		if node, _, ok := warning.Decode(row, a); ok {
			return node.Name == f.Config.Name
		}
	}
	for _, row := range []warning.Of[warning.PoolFindings]{warning.PoolNotAtBoot, warning.FlushesIgnored} {
		if about, _, ok := warning.Decode(row, a); ok {
			return cmp.Or(about.Node, about.Name) == f.Config.Name
		}
	}
	if pool, _, ok := warning.Decode(warning.PoolPlace, a); ok {
		return pool.Node == f.Config.Name
	}
	pool, _, ok := warning.Decode(warning.PoolFull, a)
	return ok && pool.Node == f.Config.Name
}

func orNone(s string) string { return cmp.Or(s, "none") }

// duplicateAddresses finds addresses that two nodes have both advertised to the cluster.
func duplicateAddresses(nodes []api.Node) (out []Finding) {
	by := map[string][]string{}
	for _, n := range nodes {
		for _, a := range slices.Compact(slices.Sorted(slices.Values([]string{n.Address, n.API, n.Portal, n.NFS}))) {
			if a != "" && !strings.HasPrefix(a, "0.0.0.0:") && !strings.HasPrefix(a, "[::]:") {
				by[a] = append(by[a], n.Name)
			}
		}
	}
	for a, names := range by {
		if len(names) > 1 {
			out = append(out, newFinding(Error, "cluster", "give each an address of its own in its pmsapp.toml",
				"the nodes %s have the same address, %s", strings.Join(names, " and "), a))
		}
	}
	slices.SortFunc(out, func(a, b Finding) int { return strings.Compare(a.Text, b.Text) })
	return out
}
