package api

import "context"

// TakenBlocks says what POST /v1/volumes/NAME/take-kept-blocks has done.
type TakenBlocks struct {
	Bytes int64 `json:"bytes"` // how many unreadable bytes were replaced by their kept version
}

// TakeKeptBlocks replaces the unreadable blocks of a volume or share by the versions that were kept of them. These may
// lack later writes. Blocks that can be read are left as they are.
func (c *Client) TakeKeptBlocks(ctx context.Context, name string) (TakenBlocks, error) {
	return send(ctx, c, TakeKeptBlocksEndpoint, TakeBlocks{}, name)
}

// TakeBlocks is the body of POST /v1/volumes/NAME/take-kept-blocks.
type TakeBlocks struct{}

var TakeKeptBlocksEndpoint = postTo[TakeBlocks, TakenBlocks](row{
	pattern: "POST /v1/volumes/{name}/take-kept-blocks", at: leader, may: admin, names: "{name}",
	does:     "replaces unreadable blocks by the versions that were kept of them, which may lack later writes",
	audit:    []string{"replaced unreadable blocks of {name} by their kept versions"},
	commands: []string{"volume take-kept-blocks"},

	mayBeRehearsed: always,
})
