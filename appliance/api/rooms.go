package api

// NodeRoom is the body of POST /v1/nodes/NAME/room, and the answer.
type NodeRoom struct {
	// Room is one word of at most 32 letters, digits, hyphens, underscores and dots. If another node has the same word
	// in another case, its spelling is used.
	Room string `json:"room"`
}

// IfRoomFails says what stops if all nodes of a room fail now.
type IfRoomFails struct {
	Room string `json:"room"`
	// Everything says that no volume would be served until the room is back. Otherwise Volumes lists the volumes that
	// no node elsewhere can serve.
	Everything bool     `json:"everything,omitempty"`
	Volumes    []string `json:"volumes,omitempty"`
	VotesLeft  int      `json:"votes_left"` // the votes of the living nodes elsewhere
	// Hosts lists who loses a volume that is still served, for want of a path to its next server.
	Hosts []HostLoss `json:"hosts,omitempty"`
}

// SetRoomEndpoint sets the room of a node, and returns it as it is stored. No replica moves before a Rebalance.
var SetRoomEndpoint = postTo[NodeRoom, NodeRoom](row{
	pattern: "POST /v1/nodes/{name}/room", at: leader, may: admin, names: "-",
	does:     "sets the room of a node, which is its failure domain",
	client:   "SetRoom",
	audit:    []string{"set the room of {name} to {.room}"},
	commands: []string{"node set"},

	mayBeRehearsed: always,
})

var ClearRoomEndpoint = act(row{
	pattern: "DELETE /v1/nodes/{name}/room", at: leader, may: admin, names: "-",
	does:   "clears the room of a node",
	client: "ClearRoom",
	audit:  []string{"cleared the room of {name}"},

	mayBeRehearsed: always,
})
