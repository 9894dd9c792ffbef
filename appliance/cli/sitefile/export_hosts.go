package sitefile

import (
	"cmp"
	"maps"
	"slices"
)

// storedExport returns the values of an export without the initiators of its hosts, which the cluster does not list
// twice. If no other initiator is left, addresses that only repeat those of the hosts are left out, too.
func storedExport(p *planner, o object) values {
	hosts := p.listAfter(o.path, "hosts")
	if len(hosts) == 0 || o.values["initiators"] == "" {
		return o.values
	}

	var initiators, addresses []string
	for _, name := range hosts {
		initiators = append(initiators, p.listAfter(path{"hosts", name}, "iqns")...)
		addresses = append(addresses, p.listAfter(path{"hosts", name}, "addresses")...)
	}

	others := slices.DeleteFunc(entriesOf(o.values["initiators"]), func(name string) bool {
		return slices.Contains(initiators, name)
	})

	stored := maps.Clone(o.values)
	stored["initiators"] = asJSON(others)

	slices.Sort(addresses)
	if len(others) == 0 && sourceAddresses().isSame(stored["addresses"], asJSON(slices.Compact(addresses))) {
		delete(stored, "addresses")
	}

	return stored
}

// listAfter returns a list of an object as it is when the file has been applied.
func (p *planner) listAfter(at path, field string) []string {
	return entriesOf(cmp.Or(p.wanted[at.id()].values[field], p.present[at.id()].values[field]))
}
