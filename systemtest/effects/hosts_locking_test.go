package effects

import (
	"context"
	"errors"

	"github.com/pmsapp/pmsapp/internal/xdr"
)

// lockingHost has locked its file. It has lost the file when another host can lock it, too.
type lockingHost struct{ *nfsHost }

// lockFile lets the client of a share lock its file, under the name of the share.
func (s *site) lockFile(share string) {
	h := lockingHost{s.hosts["nfs-"+share].(*nfsHost)}
	s.hosts["nfs-"+share] = h

	s.Await("the lock", func(ctx context.Context) (bool, error) { return h.lockAs(ctx, share) })
}

func (h lockingHost) write(ctx context.Context) error {
	isGranted, err := h.lockAs(ctx, "rival")
	if isGranted {
		return errors.New("another host has got the lock")
	}

	return errors.Join(err, h.nfsHost.write(ctx))
}

// lockAs asks for an exclusive lock of the whole file, by NLM version 4.
func (h lockingHost) lockAs(ctx context.Context, name string) (isGranted bool, _ error) {
	const program, version, procedure, granted = 100021, 4, 2, 0
	const waits, isExclusive, reclaims = false, true, false
	const process, offset, toTheEnd, boot = 1, 0, 0, 1

	reply, err := h.client.RPC().Call(ctx, program, version, procedure, func(e *xdr.Encoder) {
		e.String("cookie")
		e.Bool(waits)
		e.Bool(isExclusive)
		e.String(name)
		e.Opaque(*h.file)
		e.String("owner")
		e.Uint32(process)
		e.Uint64(offset)
		e.Uint64(toTheEnd)
		e.Bool(reclaims)
		e.Uint32(boot)
	}, nil)
	if err != nil {
		return false, err
	}

	reply.String(len("cookie"))
	status := reply.Uint32()

	return reply.Err() == nil && status == granted, reply.Err()
}
