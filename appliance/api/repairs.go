package api

// RepairQuery is the query of GET /v1/repairs/NAME. NAME is replace-disk, replace-node, make-room, go-alone (force
// quorum), force-all or force (force a replica).
type RepairQuery struct {
	Node   string `query:"node"`   // the name of the old node, or of the node of the pool or the replica
	Pool   string `query:"pool"`   // the path of the pool
	Volume string `query:"volume"` // the name of the volume
	By     string `query:"by"`     // the name of the node that replaces the old one
	// The remaining parameters are as Repair.Choices has returned them.
	ID        string `query:"id"`        // the id that the pool or the node had when the repair began
	Known     string `query:"known"`     // the nodes that the cluster had then, with commas between them
	Role      string `query:"role"`      // the role that the node had then
	Survivors string `query:"survivors"` // none: a forced quorum does not wait for the survivors that were stopped
}

// Repair says where a repair stands. Its texts are for people, and may change.
type Repair struct {
	Title string       `json:"title,omitempty"` // absent until its subject is chosen
	Steps []RepairStep `json:"steps"`
	// Next is the index of the first step that is not done. If the repair is done, that is its last step, which has the
	// result.
	Next int  `json:"next"`
	Done bool `json:"done"`
	// Forced says that the quorum was forced, and that the survivor serves all that it can without an admin.
	Forced bool `json:"forced,omitempty"`
	// Choices has the parameters that a client adds to its later queries about this repair.
	Choices map[string]string `json:"choices,omitempty"`
}

// RepairStep is a step of a repair.
type RepairStep struct {
	Title    string       `json:"title"`
	Done     bool         `json:"done"`
	Chosen   string       `json:"chosen,omitempty"` // what was chosen in it
	Text     []string     `json:"text,omitempty"`   // what it does, in paragraphs
	Warnings []string     `json:"warnings,omitempty"`
	Manual   []ManualStep `json:"manual,omitempty"`
	Command  string       `json:"command,omitempty"` // the CLI command that takes it; words in capitals are placeholders
	Form     string       `json:"form,omitempty"`    // names the form by which the web interface takes it
	// Buttons has other ways on. One that has only choices adds them to the query.
	Buttons []Button `json:"buttons,omitempty"`
	Waits   string   `json:"waits,omitempty"`   // what it waits for
	Percent int      `json:"percent,omitempty"` // how much of the data is copied; absent: none, or it is not known
}

// GetRepairEndpoint says where a repair stands. Without a leader, the node that is asked answers from what it knows.
var GetRepairEndpoint = declare[RepairQuery, None, Repair](row{
	pattern: "GET /v1/repairs/{name}", at: leaderOrLocal, may: reader, names: "-",
	does:   "shows the steps of a repair, and which one is next",
	client: "Repair",
})
