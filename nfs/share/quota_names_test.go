package share

import (
	"errors"
	"testing"

	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

func TestUserWithAQuotaAddsNoNameWithoutRoom(t *testing.T) {
	const limit = 64 << 10

	for _, x := range []struct {
		name       string
		used, meta int64
		uid        uint32
		want       error
	}{
		{"room is left", limit - 4096, metaForLimitedUsers - 1, limitedUser, nil},
		{"the quota is full", limit, 0, limitedUser, nfs3.ErrDQuot},
		{"the catalog's last tenth", 4096, metaForLimitedUsers, limitedUser, nfs3.ErrDQuot},
		{"a user without a quota", limit, metaForLimitedUsers, 7, nil},
	} {
		t.Run(x.name, func(t *testing.T) {
			_, s, file, c := fixture(t, 16<<20)
			limitTo(s, limit)

			ctx := t.Context()
			at := func(name string) nfs.Name { return nfs.Name{Dir: s.Root(), Name: name} }
			next := func() nfs.Caller {
				who := c.next()
				who.UID = x.uid
				return who
			}

			first, guarded := next(), nfs.Create{Mode: nfs3.Guarded}
			if err := errors.Join(errOf(s.Create(ctx, first, at("old"), guarded)),
				clientWrite(t, s, file, 0, x.used)); err != nil {
				t.Fatal(err)
			}
			s.cfg.TotalMeta = func() int64 { return x.meta }

			for what, err := range map[string]error{
				"create":  errOf(s.Create(ctx, next(), at("a"), guarded)),
				"mkdir":   errOf(s.Mkdir(ctx, next(), at("b"), mode())),
				"symlink": errOf(s.Symlink(ctx, next(), at("c"), "x", mode())),
				"mknod":   errOf(s.Mknod(ctx, next(), at("d"), nfs3.FIFO, [2]uint32{}, mode())),
				"link":    errOf(s.Link(ctx, next(), file, at("e"))),
			} {
				if !errors.Is(err, x.want) {
					t.Errorf("%s: got %v, want %v", what, err, x.want)
				}
			}

			if err := errors.Join(errOf(s.Create(ctx, first, at("old"), guarded)),
				errOf(s.Create(ctx, next(), at("old"), nfs.Create{Mode: nfs3.Unchecked})),
				errOf(s.Rename(ctx, next(), at("old"), at("renamed"))),
				errOf(s.Create(ctx, nfs.Caller{}, at("restored"), guarded))); err != nil {
				t.Errorf("expected that a retransmission, an open, a rename and a restore work, got %v", err)
			}
		})
	}
}

func TestUserSeesTheSmallerOfQuotaAndFreeSpace(t *testing.T) {
	_, s, file, _ := fixture(t, 16<<20)
	limitTo(s, 1<<20)

	if err := clientWrite(t, s, file, 0, 256<<10); err != nil {
		t.Fatal(err)
	}

	ample, tight := nfs.Statfs{Total: 16 << 20, Free: 8 << 20, Avail: 8 << 20}, nfs.Statfs{Avail: 4096}
	if got := s.WithinQuota(ample, limitedUser); got.Avail != 768<<10 || got.Total != 1<<20 {
		t.Errorf("expected 768 KiB of 1 MiB, got %+v", got)
	}
	if got := s.WithinQuota(tight, limitedUser); got.Avail != tight.Avail {
		t.Errorf("expected the share's free space, got %+v", got)
	}
	if got := s.WithinQuota(ample, 7); got != ample {
		t.Errorf("expected no change without a quota, got %+v", got)
	}
}
