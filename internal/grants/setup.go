package grants

import (
	"strings"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// These owners are no clients. Whoever has their addresses gets alerts, backups or the catalog, or can shut the cluster
// down, so their return is a harm, too. Their removal cuts no host off, and has its own harms in any call.
const (
	receiver      ownerKind = "receiver"
	heartbeat     ownerKind = "heartbeat"
	catalogCopies ownerKind = "copies"
	repository    ownerKind = "repository"
	schedule      ownerKind = "schedule"
	powerSupply   ownerKind = "ups"
	ownAddress    ownerKind = "address" // the virtual address, or a home address
)

const (
	urlRight         RightKind = "url" // a URL may be a secret, so its value is a short hash
	recipientRight   RightKind = "recipient"
	destinationRight RightKind = "destination"
	serverRight      RightKind = "server"
)

// addSetup adds the owners that are no clients.
func addSetup(all map[owner]access, st *catalog.State) {
	for name, r := range st.Receivers {
		rights := hashedRights(urlRight, string(r.URL))
		for recipient := range strings.SplitSeq(r.To, ",") {
			rights = append(rights, rightsOf(recipientRight, strings.TrimSpace(recipient))...)
		}

		all[owner{kind: receiver, name: name}] = access{rights: rights}
	}

	if st.Heartbeat.IsSet() {
		all[owner{kind: heartbeat}] = access{rights: hashedRights(urlRight, string(st.Heartbeat.URL))}
	}

	if c := st.Overrides.Backup; c != nil && (c.Directory != "" || c.URL != "") {
		rights := append(rightsOf(destinationRight, c.Directory), hashedRights(urlRight, string(c.URL))...)
		all[owner{kind: catalogCopies}] = access{rights: rights}
	}

	for _, r := range st.Repositories {
		all[owner{kind: repository, name: r.Name}] = access{rights: locationRights(r)}
	}

	for _, x := range st.Schedules {
		var rights []right
		for _, id := range x.Repositories() {
			rights = append(rights, rightsOf(destinationRight, st.Repositories[id].Name)...)
		}

		all[owner{kind: schedule, name: x.Name}] = access{rights: rights}
	}

	for node, u := range st.Overrides.UPS {
		if u.Name != "" {
			all[owner{kind: powerSupply, name: node}] = access{rights: rightsOf(serverRight, u.Name)}
		}
	}

	if v := st.Overrides.Virtual; v.IsSet() {
		all[owner{kind: ownAddress, name: v.Portal.Addr().String()}] = access{}
	}

	for _, home := range st.Homes {
		all[owner{kind: ownAddress, name: home.Address.String()}] = access{}
	}
}

// locationRights returns the right that says where a repository is. A directory is another one on each node, whereas a
// server is the same, whichever node connects to it.
func locationRights(r catalog.Repository) []right {
	if strings.HasPrefix(r.Address, "/") {
		return rightsOf(destinationRight, r.Address+" on "+r.Node)
	}

	return hashedRights(urlRight, r.Address)
}

// addConfiguredAddress adds the virtual address of the configuration files, if a change replaces it. A site's file has
// that address, but the catalog first sees it as the former one.
func addConfiguredAddress(all map[owner]access, before, after *catalog.State) {
	former := after.Overrides.Virtual.Former
	if !before.Overrides.Virtual.IsSet() && former.IsValid() {
		all[owner{kind: ownAddress, name: former.String()}] = access{}
	}
}
