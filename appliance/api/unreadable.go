package api

// UnreadableData describes the parts of a volume or a snapshot that no replica can read.
type UnreadableData struct {
	Bytes int64 `json:"bytes"`
	// Unaccepted is the part of Bytes whose loss no admin has accepted, so that the warning data-unreadable stands.
	Unaccepted int64 `json:"unaccepted"`
	// Ranges lists up to 1,000 ranges, in ascending order. It is absent if only the count of a scrub is known.
	Ranges []Range `json:"ranges,omitempty"`
	// Approximate says that there were too many ranges. Neighbours were joined, with the readable bytes between them.
	Approximate bool `json:"approximate,omitempty"`
	// Files lists up to 1,000 files of a share that lie in the ranges, and MoreFiles counts the others. They appear
	// some seconds after the ranges.
	Files     []UnreadableFile `json:"files,omitempty"`
	MoreFiles int              `json:"more_files,omitempty"`
	// Kept is the part of a volume's Bytes of which a snapshot keeps the version of a replica that was away.
	Kept int64 `json:"kept,omitempty"`
}

// UnreadableFile is a file of a share of which no replica can read some parts.
type UnreadableFile struct {
	Path   string  `json:"path" private:"file"` // from the root of the share
	Ranges []Range `json:"ranges"`              // by their offsets in the file
}

// UnreadableSnapshot is a snapshot of which no replica can read some parts. Snapshot.UnreadableData has the details.
type UnreadableSnapshot struct {
	Name       string `json:"name"`
	Bytes      int64  `json:"bytes"`
	Unaccepted int64  `json:"unaccepted"` // the part of Bytes whose loss no admin has accepted
}
