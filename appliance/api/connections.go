package api

// Connections has what an admin types into a host to connect it to a volume or a share. It contains no secret. Both
// lists are empty if no host may connect, as with a volume that is not exported, or a standby volume.
type Connections struct {
	// LUNs has one entry for an export. For a mapped volume it has one for each group of hosts with equal settings.
	LUNs []LUNConnection `json:"luns"`
	// Mounts has one entry for the virtual address. Without one it has an entry for each node, the serving node first.
	Mounts []MountAddress `json:"mounts"`
}

// LUNConnection says how hosts log in to a LUN.
type LUNConnection struct {
	Hosts   []string `json:"hosts,omitempty"` // absent: the hosts that the export admits
	Target  string   `json:"target"`
	LUN     uint16   `json:"lun"`
	Portals []Portal `json:"portals"` // those that discovery reports to these hosts
	// HomePortals has the home addresses. A host may use the one on its own machine in place of the virtual address.
	HomePortals []Portal `json:"home_portals,omitempty"`
	// Advice says at which of the portals a host logs in. It is absent if there is only one.
	Advice     string `json:"advice,omitempty"`
	CHAPUser   string `json:"chap_user,omitempty"`
	MutualUser string `json:"mutual_user,omitempty"` // the name with which the target answers mutual CHAP
}

// Portal is an address at which hosts log in.
type Portal struct {
	Address string `json:"address"`        // with the port
	Node    string `json:"node,omitempty"` // absent: it is the virtual address
}

// MountAddress says how clients mount a share from one address.
type MountAddress struct {
	Source  string `json:"source"`         // the server and the path, as in the command mount and in /etc/fstab
	Server  string `json:"server"`         // the address alone
	Path    string `json:"path"`           // the path alone
	Options string `json:"options"`        // the mount options for Linux
	Node    string `json:"node,omitempty"` // absent: it is the virtual address
}

// ConnectionsQuery is the query of GET /v1/volumes/NAME/connections.
type ConnectionsQuery struct {
	Snapshot string `query:"snapshot" empty:"refused"` // an exported snapshot, in place of the volume itself
}

var GetConnectionsEndpoint = declare[ConnectionsQuery, None, Connections](row{
	pattern: "GET /v1/volumes/{name}/connections", at: leader, may: reader, names: "-",
	does:   "shows the portals, target and LUN of a volume, or the mount address of a share",
	client: "Connections",
})
