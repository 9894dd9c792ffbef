package sitefile

import (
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
	if value, isNamed := p.wanted[at.id()].values[field]; isNamed {
		return entriesOf(value)
	}

	return entriesOf(p.present[at.id()].values[field])
}

// adaptExport turns the word none among the values of an export into what the call takes for it.
func adaptExport(v, present values) {
	hosts, hasHosts := v["hosts"]
	initiators, hasInitiators := v["initiators"]

	switch {
	case !hasHosts && !hasInitiators:
	case v["everybody"] == "true" || hosts+initiators == "": // checkExportChange has seen to the latter.
		v["everybody"], v["hosts"], v["initiators"] = "true", "", ""
	case hosts == "" && present["hosts"] != "":
		v["no_hosts"] = "true"
	case hasInitiators && initiators == "":
		v["only_hosts"] = "true"
	}

	replaceNone(v, "read_only_hosts", "read_only_hosts", "[]")
	replaceNone(v, "chap_user", "no_chap", "true")
}

// checkExportChange asks of an export that loses its last name what checkExport asks of a new one.
func checkExportChange(file, present values) error {
	after := maps.Clone(present)
	maps.Copy(after, file)

	if present["hosts"]+present["initiators"] == "" || after["hosts"]+after["initiators"] != "" {
		return nil
	}

	return checkExport(file, true)
}
