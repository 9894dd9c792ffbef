package nfstest

import (
	"context"

	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/internal/xdr"
)

// askAbout calls a procedure whose only argument is a file.
func askAbout(ctx context.Context, c *nfsclient.Client, proc uint32, f nfs3.Handle,
	read func(d *xdr.Decoder, ok bool)) error {
	args := nfs3.FileArgs{File: f}
	d, err := c.RPC().Call(ctx, nfs3.Program, nfs3.Version, proc, args.Encode, nil)
	if err != nil {
		return err
	}

	return nfsclient.Result(d, read)
}

// FsstatResult is the result of FSSTAT.
type FsstatResult struct {
	Attr                                             *nfs3.Attr
	Total, Free, Avail, Files, FilesFree, FilesAvail uint64
	Invarsec                                         uint32
}

func Fsstat(ctx context.Context, c *nfsclient.Client, f nfs3.Handle) (r FsstatResult, err error) {
	err = askAbout(ctx, c, nfs3.ProcFsstat, f, func(d *xdr.Decoder, ok bool) {
		if r.Attr = nfs3.GetPostOp(d); ok {
			for _, v := range []*uint64{&r.Total, &r.Free, &r.Avail, &r.Files, &r.FilesFree, &r.FilesAvail} {
				*v = d.Uint64()
			}
			r.Invarsec = d.Uint32()
		}
	})
	return r, err
}

// FsinfoResult is the result of FSINFO.
type FsinfoResult struct {
	Attr                                                 *nfs3.Attr
	RtMax, RtPref, RtMult, WtMax, WtPref, WtMult, DtPref uint32
	MaxFile                                              uint64
	TimeDelta                                            nfs3.Time
	Properties                                           uint32
}

func Fsinfo(ctx context.Context, c *nfsclient.Client, f nfs3.Handle) (r FsinfoResult, err error) {
	err = askAbout(ctx, c, nfs3.ProcFsinfo, f, func(d *xdr.Decoder, ok bool) {
		if r.Attr = nfs3.GetPostOp(d); ok {
			for _, v := range []*uint32{&r.RtMax, &r.RtPref, &r.RtMult, &r.WtMax, &r.WtPref, &r.WtMult, &r.DtPref} {
				*v = d.Uint32()
			}
			r.MaxFile = d.Uint64()
			r.TimeDelta = nfs3.Time{Seconds: d.Uint32(), Nseconds: d.Uint32()}
			r.Properties = d.Uint32()
		}
	})
	return r, err
}

// PathconfResult is the result of PATHCONF.
type PathconfResult struct {
	Attr                                                      *nfs3.Attr
	LinkMax, NameMax                                          uint32
	NoTrunc, ChownRestricted, CaseInsensitive, CasePreserving bool
}

func Pathconf(ctx context.Context, c *nfsclient.Client, f nfs3.Handle) (r PathconfResult, err error) {
	err = askAbout(ctx, c, nfs3.ProcPathconf, f, func(d *xdr.Decoder, ok bool) {
		if r.Attr = nfs3.GetPostOp(d); ok {
			r.LinkMax, r.NameMax = d.Uint32(), d.Uint32()
			r.NoTrunc, r.ChownRestricted, r.CaseInsensitive, r.CasePreserving = d.Bool(), d.Bool(), d.Bool(), d.Bool()
		}
	})
	return r, err
}

// Exported is an export with the clients that may mount it. Mounted is a client with a path that it has mounted.
type (
	Exported struct {
		Path   string
		Groups []string
	}
	Mounted struct{ Client, Path string }
)

func Exports(ctx context.Context, c *nfsclient.Client) (all []Exported, err error) {
	d, err := c.RPC().Call(ctx, nfs3.MountProgram, 3, 5, nil, nil)
	if err != nil {
		return nil, err
	}
	for d.Bool() {
		x := Exported{Path: d.String(nfs3.MaxPath)}
		for d.Bool() {
			x.Groups = append(x.Groups, d.String(nfs3.MaxName))
		}
		all = append(all, x)
	}
	return all, d.Err()
}

func Mounts(ctx context.Context, c *nfsclient.Client) (all []Mounted, err error) {
	d, err := c.RPC().Call(ctx, nfs3.MountProgram, 3, 2, nil, nil)
	if err != nil {
		return nil, err
	}
	for d.Bool() {
		all = append(all, Mounted{d.String(nfs3.MaxName), d.String(nfs3.MaxPath)})
	}
	return all, d.Err()
}

// Unmount removes one mount from the server's list, and UnmountAll all mounts of this host.
func Unmount(ctx context.Context, c *nfsclient.Client, path string) error {
	_, err := c.RPC().Call(ctx, nfs3.MountProgram, 3, 3, func(e *xdr.Encoder) { e.String(path) }, nil)
	return err
}

func UnmountAll(ctx context.Context, c *nfsclient.Client) error {
	_, err := c.RPC().Call(ctx, nfs3.MountProgram, 3, 4, nil, nil)
	return err
}

// Mapping is the port of a program, as portmap reports it.
type Mapping struct{ Prog, Vers, Prot, Port uint32 }

// Port asks portmap for the port of a program with a protocol (6 is TCP, 17 is UDP). The result is 0 if there is
// none.
func Port(ctx context.Context, c *nfsclient.Client, prog, vers, prot uint32) (uint32, error) {
	d, err := c.RPC().Call(ctx, nfs3.PortProgram, 2, 3, func(e *xdr.Encoder) {
		for _, v := range [...]uint32{prog, vers, prot, 0} {
			e.Uint32(v)
		}
	}, nil)
	if err != nil {
		return 0, err
	}
	return d.Uint32(), d.Err()
}

func Mappings(ctx context.Context, c *nfsclient.Client) (all []Mapping, err error) {
	d, err := c.RPC().Call(ctx, nfs3.PortProgram, 2, 4, nil, nil)
	if err != nil {
		return nil, err
	}
	for d.Bool() {
		all = append(all, Mapping{d.Uint32(), d.Uint32(), d.Uint32(), d.Uint32()})
	}
	return all, d.Err()
}

// Null calls the NULL procedure, which does nothing.
func Null(ctx context.Context, c *nfsclient.Client) error {
	_, err := c.RPC().Call(ctx, nfs3.Program, nfs3.Version, nfs3.ProcNull, nil, nil)
	return err
}
