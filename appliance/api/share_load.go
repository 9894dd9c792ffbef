package api

// ShareLoad names the busiest clients and files of a share, at most ten of each, the busiest first.
type ShareLoad struct {
	Share   string       `json:"share"`
	Clients []ClientLoad `json:"clients"`
	Files   []FileLoad   `json:"files"`
}

// NFSRates has NFS calls and bytes per second, averaged over the last 5 to 10 seconds. The figures can be too low while
// more than 512 clients or files of a share are active.
type NFSRates struct {
	Reads        float64 `json:"reads"`
	Writes       float64 `json:"writes"`
	ReadBytes    float64 `json:"read_bytes"`
	WrittenBytes float64 `json:"written_bytes"`
}

// ClientLoad is the load that one client causes on a share.
type ClientLoad struct {
	Client string `json:"client"` // its address
	NFSRates
	OtherCalls float64 `json:"other_calls"` // per second, such as lookups and listings
}

// FileLoad is the load on one file of a share.
type FileLoad struct {
	// File is its path within the share. "/.snapshots" stands for all files of snapshots. A file whose path is not
	// known has a description in parentheses.
	File string `json:"file" private:"file"`
	NFSRates
}

// GetShareLoadsEndpoint returns the busiest clients and files of each share that is in use, sorted by the share's name.
var GetShareLoadsEndpoint = get[[]ShareLoad](row{
	pattern: "GET /v1/load/shares", at: leader, may: reader, names: "-",
	does:   "shows the busiest clients and files of each share",
	client: "ShareLoads",
})
