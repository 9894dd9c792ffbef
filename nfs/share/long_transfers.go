package share

import (
	"context"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

// This file spares reads and writes the passes over their bytes that iSCSI does not make either (nfs/DESIGN.md, "Long
// transfers").

var _ nfs.ZeroCopyShare = (*Share)(nil)

// WriteZeroCopy implements nfs.ZeroCopyShare. It carries the writes of NFS clients, so it obeys quotas.
func (s *Share) WriteZeroCopy(ctx context.Context, r nfs.Ref, off uint64, p []byte, how nfs3.Stable) (nfs.WriteResult,
	bool, error) {
	data := payload{bytes: p, how: how, obeysQuota: s.cfg.Quota != nil, mayRetain: true}
	result, err := s.lockAndWrite(ctx, r, off, &data)

	return result, data.isRetained, err
}

// payload is the data of a write. The last three fields mean the same as in block.Request.
type payload struct {
	bytes                 []byte
	how                   nfs3.Stable
	obeysQuota            bool
	owner                 any
	mayRetain, isRetained bool
}

// request returns the write of a part of the payload to an offset of the volume. The part consists of whole blocks.
func (p *payload) request(off int64, part []byte, isDurable bool) *block.Request {
	r := &block.Request{Op: block.Write, Off: off, Len: int64(len(part)), Data: part, FUA: isDurable}
	r.MayRetain = p.mayRetain && block.Aligned(part) // Otherwise direct I/O needs the copy.

	return r
}

// ReadZeroCopy implements nfs.ZeroCopyShare.
func (s *Share) ReadZeroCopy(ctx context.Context, r nfs.Ref, off uint64, p []byte) (nfs.ReadResult, []byte, error) {
	into := readBuffer{bytes: p, mayExchange: true}
	result, err := s.read(ctx, r, off, &into)

	return result, into.bytes, err
}

// readBuffer is the memory for the result of a read.
type readBuffer struct {
	bytes       []byte
	mayExchange bool
}

// fill carries out the requests of a read by calling submit. The device may exchange the buffer only if one request
// fills all of it, since the other bytes would be lost.
func (b *readBuffer) fill(reads []*block.Request, submit func([]*block.Request) error) error {
	first := reads[0]
	first.MayExchange = b.mayExchange && len(first.Data) == len(b.bytes) && &first.Data[0] == &b.bytes[0]

	err := submit(reads)
	if first.MayExchange {
		b.bytes = first.Data
	}

	return err
}
