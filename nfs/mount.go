package nfs

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"sync"

	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/sunrpc"
	"github.com/pmsapp/pmsapp/internal/xdr"
	"github.com/pmsapp/pmsapp/nfs/rpc"
)

// The procedures of MOUNT version 3 (RFC 1813 5.2).
const (
	mountVersion = 3

	mountNull   = 0
	mountMnt    = 1
	mountDump   = 2
	mountUmnt   = 3
	mountAll    = 4
	mountExport = 5
)

// mount answers the calls of the MOUNT protocol. Its status codes have the same numbers as those of NFS.
func (s *Server) mount(ctx context.Context, rc *rpc.Call, out *rpc.Reply) error {
	switch rc.Proc {
	case mountNull:
		return nil
	case mountMnt:
		path, err := mountPath(rc.Args)
		if err != nil {
			return err
		}
		return s.mnt(ctx, rc, path, out)
	case mountDump:
		s.mounts.dump(&out.Encoder, s.cfg.Exports.All(), s.originOf(rc))
		return nil
	case mountUmnt:
		path, err := mountPath(rc.Args)
		if err == nil {
			s.mounts.remove(mountEntry{rc.Client.Addr(), path})
			s.forgetUse(rc.Client.Addr(), rc.Server.Addr(), path)
		}
		return err
	case mountAll:
		s.mounts.removeAll(rc.Client.Addr())
		s.usage.forget(func(key mountKey) bool { return key.source == rc.Client.Addr() })
		return nil
	case mountExport:
		all, err := s.currentExports(ctx)
		if err == nil {
			putExports(&out.Encoder, all, s.originOf(rc))
		}
		return err
	}
	return sunrpc.ProcUnavail
}

// mountPath reads a path and removes slashes at its end.
func mountPath(d *xdr.Decoder) (string, error) {
	path := d.String(nfs3.MaxPath)
	if d.Err() != nil {
		return "", sunrpc.GarbageArgs
	}
	names := strings.FieldsFunc(path, func(r rune) bool { return r == '/' })
	return "/" + strings.Join(names, "/"), nil
}

// mnt answers the MNT procedure with the file handle of a share's root, or of a directory in a share.
func (s *Server) mnt(ctx context.Context, rc *rpc.Call, path string, out *rpc.Reply) error {
	c := s.newCall(rc, out)
	defer func() { c.leave() }()
	ref, err := c.resolveMountPath(ctx, path)
	ok, err := c.putStatus(ctx, err)
	if !ok {
		return err
	}
	c.putHandle(ref)
	out.Uint32(2) // authentication flavors, the preferred one first
	out.Uint32(sunrpc.AuthSys)
	out.Uint32(sunrpc.AuthNone)
	s.mounts.add(mountEntry{rc.Client.Addr(), path})
	s.portRefusals.forget(PortRefusal{c.export.ID, c.from.stable})
	c.recordUse(c.export.ID)
	return nil
}

// resolveMountPath finds the directory that a path names.
func (c *call) resolveMountPath(ctx context.Context, path string) (Ref, error) {
	e, rest, err := c.srv.exportOfPath(ctx, path)
	if err != nil {
		return Ref{}, err
	}
	// Look the export up again by the id of its share, as for every call, because the root directory is known only
	// while the share is served.
	c.leave = c.srv.drains.enter(e.ID)
	if e, err = c.srv.cfg.Exports.ByShare(ctx, e.ID); errors.Is(err, nfs3.ErrStale) {
		return Ref{}, nfs3.ErrNoEnt
	} else if err != nil {
		return Ref{}, err
	}
	if err := c.applyExportRule(ctx, e); err != nil {
		return Ref{}, err
	}
	if err := c.enterVersion(ctx, treeVersion{}); err != nil {
		return Ref{}, err
	}
	ref := c.share.Root()
	attr, err := c.share.Getattr(ctx, ref)
	for _, s := range rest {
		if err != nil {
			return Ref{}, err
		}
		if s == "." || s == ".." {
			return Ref{}, nfs3.ErrInval
		}
		var n File
		n, _, err = c.lookUp(ctx, ref, s)
		ref, attr = n.Ref, n.Attr
	}
	if err == nil && attr.Type != nfs3.Directory {
		err = nfs3.ErrNotDir
	}
	return ref, err
}

// exportOfPath is like findExport, but catches up with the cluster before it says that there is no such export.
func (s *Server) exportOfPath(ctx context.Context, path string) (*Export, []string, error) {
	e, rest, err := findExport(s.cfg.Exports.All(), path)
	if err == nil {
		return e, rest, nil
	}

	all, err := s.currentExports(ctx)
	if err != nil {
		return nil, nil, err
	}

	return findExport(all, path)
}

// findExport returns the export whose path is the longest prefix of the given path, and the remaining path components.
func findExport(all []*Export, path string) (*Export, []string, error) {
	var best *Export
	for _, e := range all {
		below, ok := strings.CutPrefix(path, e.Path)
		if ok && (below == "" || below[0] == '/') && (best == nil || len(e.Path) > len(best.Path)) {
			best = e
		}
	}
	if best == nil {
		return nil, nil, nfs3.ErrNoEnt
	}
	below := strings.Trim(path[len(best.Path):], "/")
	if below == "" {
		return best, nil, nil
	}
	return best, strings.Split(below, "/"), nil
}

// putExports writes the reply to EXPORT. It lists only the shares that have a rule for the caller, because the address
// of a client is all that protects a share.
func putExports(e *xdr.Encoder, all []*Export, caller clientOrigin) {
	for _, x := range all {
		if !x.hasRuleFor(caller) {
			continue
		}

		e.Bool(true)
		e.String(x.Path)
		for _, r := range x.Rules {
			e.Bool(true)
			e.String(formatClients(r.Clients))
		}
		e.Bool(false)
	}
	e.Bool(false)
}

// formatClients returns a rule's addresses as EXPORT reports them.
func formatClients(p netip.Prefix) string {
	switch {
	case p.Bits() == 0:
		return "*"
	case p.IsSingleIP():
		return p.Addr().String()
	}
	return p.String()
}

// maxMounts bounds the list of mounts that the MOUNT procedure DUMP returns. The list is only informative: it has the
// mounts through this node since its start, and nothing depends on it (RFC 1813 5.2.2).
const maxMounts = 1024

type mountEntry struct {
	client netip.Addr
	path   string
}

type mountList struct {
	mu   sync.Mutex
	list []mountEntry // oldest first
}

func (m *mountList) add(n mountEntry) {
	m.remove(n)
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.list) == maxMounts {
		m.list = append(m.list[:0], m.list[1:]...)
	}
	m.list = append(m.list, n)
}

func (m *mountList) remove(n mountEntry) { m.removeIf(func(o mountEntry) bool { return o == n }) }

func (m *mountList) removeAll(client netip.Addr) {
	m.removeIf(func(o mountEntry) bool { return o.client == client })
}

func (m *mountList) removeIf(gone func(mountEntry) bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	kept := m.list[:0]
	for _, o := range m.list {
		if !gone(o) {
			kept = append(kept, o)
		}
	}
	m.list = kept
}

// dump writes the reply to DUMP. It has only the mounts of the shares that EXPORT shows to the caller.
func (m *mountList) dump(e *xdr.Encoder, all []*Export, caller clientOrigin) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, n := range m.list {
		x, _, err := findExport(all, n.path)
		if err != nil || !x.hasRuleFor(caller) {
			continue
		}

		e.Bool(true)
		e.String(n.client.String())
		e.String(n.path)
	}
	e.Bool(false)
}
