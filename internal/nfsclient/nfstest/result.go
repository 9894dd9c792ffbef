package nfstest

import (
	"fmt"

	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/internal/xdr"
)

// ReadResult reads the whole result of any NFS procedure except NULL, to check that it is valid. For a well-formed
// result it returns the NFS status as the error, or nil if that is OK.
func ReadResult(proc uint32, d *xdr.Decoder) error {
	read, found := results[proc]
	if !found {
		return fmt.Errorf("%w: procedure %d has no known result", xdr.ErrSyntax, proc)
	}
	return nfsclient.Result(d, read)
}

// results has, for each procedure, a function that reads the result behind the status.
var results = map[uint32]func(*xdr.Decoder, bool){
	nfs3.ProcGetattr: func(d *xdr.Decoder, ok bool) {
		if ok {
			nfs3.GetAttr(d)
		}
	},
	nfs3.ProcLookup: func(d *xdr.Decoder, ok bool) {
		if ok {
			d.Opaque(nfs3.MaxHandle)
			nfs3.GetPostOp(d)
		}
		nfs3.GetPostOp(d)
	},
	nfs3.ProcSetattr: wcc(1, 0),
	nfs3.ProcAccess:  postOp(4),
	nfs3.ProcReadlink: func(d *xdr.Decoder, ok bool) {
		if nfs3.GetPostOp(d); ok {
			d.Opaque(nfs3.MaxTarget)
		}
	},
	nfs3.ProcRead: func(d *xdr.Decoder, ok bool) {
		if nfs3.GetPostOp(d); ok {
			d.Uint32()
			d.Bool()
			d.Opaque(nfs3.MaxIO)
		}
	},
	nfs3.ProcWrite:   wcc(1, 4+4+nfs3.VerifierSz),
	nfs3.ProcCreate:  func(d *xdr.Decoder, ok bool) { nfsclient.ReadCreateResult(d, ok) },
	nfs3.ProcMkdir:   func(d *xdr.Decoder, ok bool) { nfsclient.ReadCreateResult(d, ok) },
	nfs3.ProcSymlink: func(d *xdr.Decoder, ok bool) { nfsclient.ReadCreateResult(d, ok) },
	nfs3.ProcMknod:   func(d *xdr.Decoder, ok bool) { nfsclient.ReadCreateResult(d, ok) },
	nfs3.ProcRemove:  wcc(1, 0),
	nfs3.ProcRmdir:   wcc(1, 0),
	nfs3.ProcRename:  wcc(2, 0),
	nfs3.ProcLink: func(d *xdr.Decoder, _ bool) {
		nfs3.GetPostOp(d)
		nfs3.GetWcc(d)
	},
	nfs3.ProcReaddir:     func(d *xdr.Decoder, ok bool) { nfsclient.ReadListing(d, ok, false) },
	nfs3.ProcReaddirplus: func(d *xdr.Decoder, ok bool) { nfsclient.ReadListing(d, ok, true) },
	nfs3.ProcFsstat:      postOp(6*8 + 4),
	nfs3.ProcFsinfo:      postOp(7*4 + 8 + 8 + 4),
	nfs3.ProcPathconf:    postOp(2*4 + 4*4),
	nfs3.ProcCommit:      wcc(1, nfs3.VerifierSz),
}

// wcc returns a function that reads n wcc_data, and size further bytes if the status is OK.
func wcc(n, size int) func(*xdr.Decoder, bool) {
	return func(d *xdr.Decoder, ok bool) {
		for range n {
			nfs3.GetWcc(d)
		}
		if ok {
			d.Fixed(make([]byte, size))
		}
	}
}

// postOp returns a function that reads post_op_attr, and size further bytes if the status is OK.
func postOp(size int) func(*xdr.Decoder, bool) {
	return func(d *xdr.Decoder, ok bool) {
		if nfs3.GetPostOp(d); ok {
			d.Fixed(make([]byte, size))
		}
	}
}
