package api

// Safety says in a sentence whether all data is safe, and whether service goes on if any one node dies next.
type Safety struct {
	// Level is "good" if service would survive the death of any one node. It is "warn" if such a death would stop some
	// I/O, if a pool is about to become full, or if an alert is critical. It is "bad" if some I/O has stopped already,
	// or if the writes of hosts fail.
	Level string `json:"level"`
	Text  string `json:"text"`
	Todo  string `json:"todo,omitempty"` // what to do about it
	// Effect describes only the impact: which I/O has stopped, or would stop. It is present if the first entry of
	// Status.Problems is so serious that a display should show that problem first.
	Effect string `json:"effect,omitempty"`
	// Claim says what happens if any one node dies now: "nothing-stops", or "something-stops", which IfDies spells out.
	// It is "stopped" if some I/O has stopped already. It is "unknown" if the answer is not the leader's, or a node has
	// a fault whose effect cannot be foreseen.
	Claim string `json:"claim,omitempty"`
	// IfDies lists the nodes whose death would stop something that works now. It is absent if any one node may die.
	IfDies []IfDies `json:"if_dies,omitempty"`
	// IfRoomFails has an entry for each room with a living node, even if its failure would stop nothing. RoomsText says
	// the same in sentences. Both are absent if no node has a room, or if the answer is not the leader's. They do not
	// change Level.
	IfRoomFails []IfRoomFails `json:"if_room_fails,omitempty"`
	RoomsText   string        `json:"rooms_text,omitempty"`
}

// IfDies says what stops if a node dies now.
type IfDies struct {
	Node string `json:"node"`
	// Everything says that no volume would be served until the node is back. Otherwise Volumes lists the volumes that
	// no other node can serve.
	Everything bool     `json:"everything,omitempty"`
	Volumes    []string `json:"volumes,omitempty"`
	// Hosts lists who loses a volume that is still served, for want of a path to its next server.
	Hosts []HostLoss `json:"hosts,omitempty"`
}

// HostLoss says that a host cannot follow a volume or share to another node.
type HostLoss struct {
	Host   string `json:"host"` // the name of an added host, an iSCSI name, or the address of an NFS client
	Volume string `json:"volume"`
	// Path is "sessions", "redirect" or "mount" for a host at the nodes' own addresses. It is "floating" for a host at
	// a virtual address at which another node would not serve it, or would refuse its CHAP secret.
	Path string `json:"path"`
	// Certain is false if the loss depends on which node is elected, or on portals that the host has not used yet.
	Certain bool `json:"certain"`
}

// These are the values of Safety.Claim.
const (
	ClaimNothingStops   = "nothing-stops"
	ClaimSomethingStops = "something-stops"
	ClaimStopped        = "stopped"
	ClaimUnknown        = "unknown"
)

// Problem is one root cause, together with its consequences and the admin's next step. Its wording may change with each
// release.
type Problem struct {
	Level   string `json:"level"`             // "info", "warning" or "critical"
	Text    string `json:"text"`              // what has happened to whom, in at most 140 characters
	Todo    string `json:"todo"`              // the next step
	Command string `json:"command,omitempty"` // the CLI command for Todo; words in capitals are placeholders
	Mending bool   `json:"mending,omitempty"` // the cluster is doing what is needed, so people only have to wait
	// Guide names the guide or view of the web interface that helps with the next step. It is absent if the alert in
	// Cause already determines the guide.
	Guide   string `json:"guide,omitempty"`
	Details string `json:"details,omitempty"` // further information that none of the alerts has
	// Buttons has what the web interface offers. The first one takes the next step.
	Buttons []Button `json:"buttons,omitempty"`
	// Cause is the root cause, in the form of an alert. It need not be in Status.Alerts: for example, a volume that has
	// only one replica by choice can be a problem, but raises no alert.
	Cause Alert `json:"cause"`
	// Alerts contains the zero-based indexes in Status.Alerts of the cause and its consequences.
	Alerts []int `json:"alerts"`
}
