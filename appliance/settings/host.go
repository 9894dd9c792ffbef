package settings

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// hostRows returns the settings of hosts.
func hostRows() []Row {
	return []Row{{
		Name: "login", Title: "the iSCSI names and CHAP of the host", Scope: OfHost, Names: hostNames,
		Fields: "Host.IQNs Host.CHAPUser Host.CHAPSecret Host.MutualUser Host.MutualSecret",
		Read: func(o Owner) string { // without the secrets, which no note may show
			h := o.State.Hosts[o.Name]
			return options{}.add("iqn", slices.Sorted(slices.Values(h.IQNs))...).add("chap-user", h.CHAPUser).
				add("mutual-user", h.MutualUser).String()
		},
		Line: func(o Owner, value string) string {
			return commandLine("host set", o.Name) + optionsOf(value).flags("iqn", "chap-user", "mutual-user")
		},
		Restore: AtCreation,
	}, {
		Name: "addresses", Title: "the addresses of the host", Scope: OfHost, Names: hostNames, Fields: "Host.From",
		Read: func(o Owner) string { return strings.Join(Addresses(o.State.Hosts[o.Name].From), " ") },
		Line: func(o Owner, value string) string {
			return commandLine("host set", o.Name) + options{"address": strings.Fields(value)}.flags("address")
		},
		Restore: AtCreation,
	}, {
		Name: "paths", Title: "the paths of the host", Scope: OfHost, Names: hostNames, Fields: "Host.Paths",
		Default: catalog.PathsVirtual, Example: catalog.PathsNodes,
		Read:    func(o Owner) string { return cmp.Or(o.State.Hosts[o.Name].Paths, catalog.PathsVirtual) },
		Command: setPaths, Line: hostSet("paths"), Send: sendToHost((*api.Client).SetPaths),
		Parse:   OneOf(catalog.PathsVirtual, catalog.PathsNodes, catalog.PathsRedirect),
		Restore: AtCreation,
	}, {
		Name: "beside", Title: "the node on the machine of the host", Scope: OfHost, Names: hostNames,
		FileKey: "local_node",
		Fields:  "LeaderAffinity.Hosts",
		Default: auto, Example: "node2",
		Read: placeOf, Command: setPlace, Line: hostSet("local-node"), Send: sendToHost((*api.Client).PlaceHost),
		Restore: ByCommand,
	}, {
		Name: "host_timeouts", Title: "the timeouts towards", Scope: OfHost, Names: tunedHosts, Fields: "Tunable.Host",
		Example: "hosts.noop_interval=7s",
		Read:    timeoutsOf, Command: setTimeouts, Line: timeoutsLine,
		Restore: ByCommand,
	}}
}

// Nowhere is the value of a host's setting "beside" if no storage node runs on the host's machine.
const Nowhere = "none"

func hostNames(st *catalog.State) []string { return slices.Sorted(maps.Keys(st.Hosts)) }

// hostSet returns a function for Row.Line, which builds the CLI command `pmsapp host set` with the named flag.
func hostSet(name string) func(Owner, string) string {
	return func(o Owner, value string) string { return commandLine("host set", o.Name) + quotedFlag(name, value) }
}

// Addresses returns the source addresses of a host or an export, in the form of API requests.
func Addresses(f catalog.SourceAddresses) (out []string) {
	for _, g := range f.Groups {
		out = append(out, api.GroupMark+g)
	}
	for _, n := range f.Networks {
		out = append(out, n.String())
	}
	return out
}

// StoredPaths validates the setting "paths" of a host or an export (virtual, nodes or redirect), and returns the value
// to store in the catalog. The default is stored as "", so naming the default has the same result as omitting the
// setting.
func StoredPaths(paths string) (string, error) {
	switch paths {
	case "", catalog.PathsVirtual:
		return "", nil
	case catalog.PathsNodes, catalog.PathsRedirect:
		return paths, nil
	}
	return "", errPaths(paths)
}

func errPaths(paths string) error {
	return api.Errorf(api.ErrInvalid.In("paths"), "virtual: by the virtual address; nodes: by every node's own, with "+
		"multipath; redirect: by any node's own, without", "paths: %q is none of virtual, nodes and redirect", paths)
}

func setPaths(_ context.Context, c Change) (catalog.Body, error) {
	paths, err := StoredPaths(c.Value)
	if err != nil || c.Value == "" {
		return nil, errPaths(c.Value)
	}
	return catalog.SetPaths{Host: c.Name, Paths: paths}, nil
}

// placeOf returns the node that runs on a host's machine. If that node was removed, it returns "auto", because the
// leader then treats the host as if no node were set.
func placeOf(o Owner) string {
	id, value := o.State.LeaderAffinity.Hosts[o.Name]
	return boolValue(value && id.IsZero(), Nowhere, cmp.Or(o.State.Nodes[id].Name, auto))
}

func setPlace(_ context.Context, c Change) (catalog.Body, error) {
	change := catalog.SetHostNode{Host: c.Name}
	switch c.Value {
	case "":
		return nil, api.Errorf(api.ErrInvalid.In("beside"), "", "beside: the name of a node, none or auto is missing")
	case auto:
	case Nowhere:
		change.Node = &ids.Node{}
	default:
		n, err := c.storageNode("beside", "use none if no storage node runs on the host's machine")
		if err != nil {
			return nil, err
		}
		change.Node = &n.ID
	}
	return change, nil
}
