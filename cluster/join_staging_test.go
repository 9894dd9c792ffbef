package cluster

import (
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestStagedJoin: a node that Join has prepared in a separate directory can call the cluster. After AdoptStateDir it is
// the machine's identity, whatever an interrupted Init has left there.
func TestStagedJoin(t *testing.T) {
	s := realSite(t)
	first, second := s.form(t, 1)[0], s.newMachine(t, 1)
	aside := filepath.Join(second.dir, "aside")
	token, _, err := first.c.NewToken(t.Context(), false, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	made, err := Join(t.Context(), aside, second.name, JoinOptions{Token: token})
	if err != nil {
		t.Fatal(err)
	}
	text := slices.Collect(QueryPeers[string, string](t.Context(), aside, "echo", "here"))
	if len(text) != 1 || text[0] != made.Node.String()+" here" {
		t.Fatal(text)
	}
	if all := slices.Collect(QueryPeers[string, string](t.Context(), aside, "a newer one's", "")); len(all) > 0 {
		t.Error("an answer to what nobody knows: ", all)
	}

	admin := func(*x509.Certificate) (string, error) { return "admin", nil }
	if _, err := Init(second.dir, second.name, second.addr, nil, admin); err != nil {
		t.Fatal(err)
	}
	if err := AdoptStateDir(aside, second.dir); !errors.Is(err, ErrMember) {
		t.Fatal("a node has got another identity: ", err)
	}
	if err := os.Remove(identityPath(second.dir)); err != nil { // as if Init had been interrupted
		t.Fatal(err)
	}
	if err := AdoptStateDir(aside, second.dir); err != nil {
		t.Fatal(err)
	}
	second.start()
	voters(t, []*machine{first, second}, 2)
	if second.c.Self() != made.Node {
		t.Error("it is another node")
	}
}

// TestAdoptFirst: the first node of a cluster can also be prepared in a separate directory.
func TestAdoptFirst(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		m := s.newMachine(t, 0)
		aside := filepath.Join(m.dir, "aside")
		made, err := Init(aside, m.name, m.addr, nil, func(*x509.Certificate) (string, error) {
			return "admin", os.WriteFile(filepath.Join(aside, "token"), []byte("admin"), 0o600)
		})
		if err != nil {
			t.Fatal(err)
		}
		if _, _, err := PeekIdentity(m.dir); !errors.Is(err, ErrNoCluster) {
			t.Fatal(err)
		}
		if err := AdoptStateDir(aside, m.dir); err != nil {
			t.Fatal(err)
		}
		if b, err := os.ReadFile(filepath.Join(m.dir, "token")); err != nil || !strings.Contains(string(b), "admin") {
			t.Error(err)
		}
		m.start()
		eventually(t, "it leads", func() bool { return m.c.IsLeader() && m.c.ID() == made.Cluster })
	})
}

func TestAdoptingMovesNothingThroughALink(t *testing.T) {
	state, elsewhere := t.TempDir(), t.TempDir()
	file, staged := filepath.Join(elsewhere, "file"), filepath.Join(state, "setup")
	if err := errors.Join(os.WriteFile(file, nil, 0o600), os.Symlink(elsewhere, staged)); err != nil {
		t.Fatal(err)
	}

	if err := AdoptStateDir(staged, state); err == nil {
		t.Error("expected a refusal of the link, got none")
	}
	if _, err := os.Stat(file); err != nil {
		t.Errorf("expected the file behind the link to stay, got %v", err)
	}
}
