package api

import "context"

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

// UncertainFiles lists the uncertain files of a share.
func (c *Client) UncertainFiles(ctx context.Context, name string) (UncertainFiles, error) {
	return ask(ctx, c, GetUncertainFilesEndpoint, name)
}

// AcceptFiles lets clients use uncertain files again, with whatever bytes they have. It returns the files that are
// still uncertain.
func (c *Client) AcceptFiles(ctx context.Context, name string, paths []string) (UncertainFiles, error) {
	return send(ctx, c, AcceptFilesEndpoint, AcceptFiles{Paths: paths}, name)
}

var GetUncertainFilesEndpoint = getOne[UncertainFiles](row{
	pattern: "GET /v1/shares/{name}/uncertain-files", at: leader, may: admin, names: "{name}",
	does:     "lists the files of a share that may have bytes of other files",
	commands: []string{"share uncertain-files"},
})

var AcceptFilesEndpoint = postTo[AcceptFiles, UncertainFiles](row{
	pattern: "POST /v1/shares/{name}/accept-files", at: leader, may: admin, names: "{name}",
	does:     "lets clients use uncertain files again",
	audit:    []string{"accepted uncertain files of the share {name}"},
	commands: []string{"share accept-files"},
})
