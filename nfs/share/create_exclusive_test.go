package share

import (
	"testing"

	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

// TestExclusive: only one client can create a file with an exclusive CREATE. It may repeat the call until the file is
// changed (RFC 1813 3.3.8).
func TestExclusive(t *testing.T) {
	now := nfs3.SetTime{How: nfs3.ToServerTime}
	for name, then := range map[string]func(s *Share, c *client, f nfs.Ref) error{
		"": nil,
		"times, as Linux sets them": func(s *Share, c *client, f nfs.Ref) error {
			_, err := s.Setattr(t.Context(), c.next(), f, nfs3.SetAttr{Atime: now, Mtime: now,
				Mode: new(uint32(0o600))}, nil)
			return err
		},
		"mode": func(s *Share, c *client, f nfs.Ref) error {
			_, err := s.Setattr(t.Context(), c.next(), f, nfs3.SetAttr{Mode: new(uint32(0o600))}, nil)
			return err
		},
		"bytes": func(s *Share, _ *client, f nfs.Ref) error {
			_, err := s.Write(t.Context(), f, 0, []byte("host A, pid 7"), nfs3.FileSync)
			return err
		},
	} {
		_, s, _, c := fixture(t, 4<<20)
		how := nfs.Create{Mode: nfs3.Exclusive, Attr: mode(), Verifier: [8]byte{1, 2, 3}}
		at := nfs.Name{Dir: s.Root(), Name: "lock"}
		first := c.next()
		m, err := s.Create(t.Context(), first, at, how)
		if err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if again, err := s.Create(t.Context(), c.next(), at, how); err != nil || again.Node.Ref != m.Node.Ref {
				t.Errorf("the same call with another XID: %v %v", again, err)
			}
		}
		if _, err := s.Create(t.Context(), newClient(2).next(), at, how); err != nfs3.ErrExist {
			t.Errorf("another client with the same verifier: %v", err)
		}
		other := how
		other.Verifier[7] = 1
		if _, err := s.Create(t.Context(), c.next(), at, other); err != nfs3.ErrExist {
			t.Errorf("another verifier: %v", err)
		}
		if then == nil {
			continue
		}
		if err := then(s, c, m.Node.Ref); err != nil {
			t.Fatal(err)
		}
		if _, err := s.Create(t.Context(), c.next(), at, how); err != nfs3.ErrExist {
			t.Errorf("after the file was given %s: %v", name, err)
		}
		if again, err := s.Create(t.Context(), first, at, how); err != nil || again.Node.Ref != m.Node.Ref {
			t.Errorf("the call sent again: %v", err)
		}
	}
}
