package release

import (
	"os"
	"path/filepath"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/appliance/catalogbackup/catalogfile"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// expectSameReplay has two programs apply the log of a stopped node. Nodes take their Raft snapshots at different
// times. So after an upgrade, one node has an entry as the old program has applied it, and another as the new one has.
func expectSameReplay(c *testsite.Site, node int, former, next string) {
	c.T.Helper()

	a, b := replay(c, node, former), replay(c, node, next)
	if d := cmp.Diff(digestsOf(c, a), digestsOf(c, b)); d != "" {
		c.T.Errorf("expected both programs to make the same catalog of one log (-former +next):\n%s", d)
	}
}

func replay(c *testsite.Site, node int, bin string) *catalog.State {
	file := filepath.Join(c.T.TempDir(), "catalog")

	admin := c.At(testsite.OnNode(node))
	admin.Binary = bin

	admin.Run("catalog backup --offline", file)

	content, err := os.ReadFile(file)
	c.Must(err)

	st, err := catalog.DecodeSnapshot(content)
	c.Must(err)

	if id := catalogfile.SecretsKey(st); id != "" { // Each backup seals the same secrets with another nonce.
		key, isFound := catalogfile.KeyIn(c.Nodes[node].Config.State, id)
		if !isFound {
			c.T.Fatalf("expected that the node has the key %s of its backup", id)
		}

		st, err = catalogfile.OpenSecrets(st, key)
		c.Must(err)
	}

	st = st.ForUnsealedBackup() // Releases up to 0.6.0 leave the secrets in.

	// Only a backup has these keys, and releases put different versions of the nodes into it.
	st.LineageKeys = nil
	for id, n := range st.Nodes {
		n.Version = 0
		st.Nodes[id] = n
	}

	return st
}

func digestsOf(c *testsite.Site, st *catalog.State) catalog.Digests {
	all := st.Digests()

	for share, tree := range st.Trees {
		var sum uint64

		c.Must(tree.HashItems(func(_, hash uint64) error {
			sum += hash
			return nil
		}))
		all.Set(share, "Tree", sum)
	}

	return all
}
