package nfs

import (
	"context"

	"github.com/pmsapp/pmsapp/internal/nfs3"
)

// ZeroCopyShare may be implemented by a Share that hands the memory of a call to the local disk. Otherwise the disk
// gets a copy, because it may hang, and use that memory long after the call was answered by another replica.
type ZeroCopyShare interface {
	// ReadZeroCopy is like Read, but may exchange the buffer (block.Request.MayExchange). From then on the caller owns
	// the result data instead of p, also after an error.
	ReadZeroCopy(ctx context.Context, f Ref, off uint64, p []byte) (r ReadResult, data []byte, err error)
	// WriteZeroCopy is like Write. If the result isRetained is true, also with an error, a disk may still read p. That
	// memory must then never be changed or reused.
	WriteZeroCopy(ctx context.Context, f Ref, off uint64, p []byte, how nfs3.Stable) (r WriteResult, isRetained bool,
		err error)
}

// readShare reads from the call's share. The result data takes the place of p.
func (c *call) readShare(ctx context.Context, f Ref, off uint64, p []byte) (r ReadResult, data []byte, err error) {
	if share, ok := c.share.(ZeroCopyShare); ok {
		return share.ReadZeroCopy(ctx, f, off, p)
	}

	r, err = c.share.Read(ctx, f, off, p)

	return r, p, err
}

// writeShare writes the data of the call to its share.
func (c *call) writeShare(ctx context.Context, f Ref, a nfs3.WriteArgs) (WriteResult, error) {
	share, ok := c.share.(ZeroCopyShare)
	if !ok {
		return c.share.Write(ctx, f, a.Offset, a.Data[:a.Count], a.Stable)
	}

	r, isRetained, err := share.WriteZeroCopy(ctx, f, a.Offset, a.Data[:a.Count], a.Stable)
	if isRetained {
		c.rpc.RetainArgs()
	}

	return r, err
}
