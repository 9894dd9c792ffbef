package api

// UncertainFiles lists files of a share that may have bytes of other files, since the share was forced. Reading or
// writing them gives an I/O error.
type UncertainFiles struct {
	Paths []string `json:"paths" private:"file"` // one path of each file, sorted; at most 10,000
	Count int      `json:"count"`                // the number of all such files
}

// AcceptFiles is the body of POST /v1/shares/NAME/accept-files.
type AcceptFiles struct {
	Paths []string `json:"paths" private:"file"` // uncertain files, or folders that have some; "/" stands for all
}

var GetUncertainFilesEndpoint = getOne[UncertainFiles](row{
	pattern: "GET /v1/shares/{name}/uncertain-files", at: leader, may: admin, names: "{name}",
	does:     "lists the files of a share that may have bytes of other files",
	client:   "UncertainFiles",
	commands: []string{"share uncertain-files"},
})

// AcceptFilesEndpoint lets clients use uncertain files again, with whatever bytes they have. It returns the files that
// are still uncertain.
var AcceptFilesEndpoint = postTo[AcceptFiles, UncertainFiles](row{
	pattern: "POST /v1/shares/{name}/accept-files", at: leader, may: admin, names: "{name}",
	does:     "lets clients use uncertain files again",
	client:   "AcceptFiles(paths)",
	audit:    []string{"accepted uncertain files of the share {name}"},
	commands: []string{"share accept-files"},

	mayBeRehearsed: always,
})
