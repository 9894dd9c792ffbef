package nfsclient

import (
	"context"

	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/xdr"
)

// Mount returns the handle of a directory. If the server refuses, the error is an nfs3.Status, because MOUNT uses the
// same numbers.
func (c *Client) Mount(ctx context.Context, path string) (h nfs3.Handle, flavors []uint32, err error) {
	d, err := c.rpc.Call(ctx, nfs3.MountProgram, 3, 1, func(e *xdr.Encoder) { e.String(path) }, nil)
	if err != nil {
		return nil, nil, err
	}
	err = Result(d, func(d *xdr.Decoder, ok bool) {
		if ok {
			h = d.Opaque(nfs3.MaxHandle)
			for range min(d.Uint32(), 16) {
				flavors = append(flavors, d.Uint32())
			}
		}
	})
	return h, flavors, err
}
