package nfs_test

import (
	"testing"

	"github.com/pmsapp/pmsapp/internal/nfs3"
)

func TestSetIDBitsAreClearedAsOnLinux(t *testing.T) {
	const root, stranger = 0, 5
	o, ctx := open(t), t.Context()
	same, other, empty := ptr(uint32(root)), new(uint32(7)), nfs3.SetAttr{Size: new(uint64(0))}

	for name, c := range map[string]struct {
		proc, user   uint32
		set          nfs3.SetAttr
		before, want uint32
	}{
		"chown to the same owner": {nfs3.ProcSetattr, root, nfs3.SetAttr{UID: same}, 0o6755, 0o755},
		"chgrp to the same group": {nfs3.ProcSetattr, root, nfs3.SetAttr{GID: same}, 0o6755, 0o755},
		"chown of no program":     {nfs3.ProcSetattr, root, nfs3.SetAttr{UID: other}, 0o6644, 0o2644},
		"chown with a mode": {nfs3.ProcSetattr, root, nfs3.SetAttr{UID: other, Mode: new(uint32(0o6755))},
			0o644, 0o755},
		"chmod":                         {nfs3.ProcSetattr, root, mode(0o6755), 0o644, 0o6755},
		"root truncates":                {nfs3.ProcSetattr, root, empty, 0o6777, 0o6777},
		"a user truncates":              {nfs3.ProcSetattr, stranger, empty, 0o6777, 0o777},
		"a user truncates no program":   {nfs3.ProcSetattr, stranger, empty, 0o2666, 0o666},
		"a user writes to no program":   {nfs3.ProcWrite, stranger, nfs3.SetAttr{}, 0o2666, 0o666},
		"root opens with O_TRUNC":       {nfs3.ProcCreate, root, empty, 0o6777, 0o6777},
		"a user opens with O_TRUNC":     {nfs3.ProcCreate, stranger, empty, 0o6777, 0o777},
		"a user opens with no new size": {nfs3.ProcCreate, stranger, nfs3.SetAttr{}, 0o6777, 0o6777},
	} {
		file, client := o.file(name, c.before, "code"), o.user(c.user, c.user)

		var err error
		switch c.proc {
		case nfs3.ProcSetattr:
			_, err = client.Setattr(ctx, file, c.set, nil)
		case nfs3.ProcWrite:
			_, err = client.Write(ctx, file, 0, []byte("x"), nfs3.FileSync)
		case nfs3.ProcCreate:
			_, err = client.Create(ctx, nfs3.CreateArgs{Where: at(o.root, name), Attr: c.set})
		}
		want(t, name, err, nil)

		got, err := o.c.Getattr(ctx, file)
		if err != nil || got.FileMode != c.want || (got.Filesize == 0) != (c.set.Size != nil) {
			t.Errorf("%s: got the mode %o, %d bytes and %v; want the mode %o", name, got.FileMode, got.Filesize, err,
				c.want)
		}
	}
}
