// Package admintoken manages the files with admin tokens in a node's state directory.
package admintoken

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/ownfile"
	"github.com/pmsapp/pmsapp/internal/textfile"
)

// FileName is the file with the cluster's admin token. It is in the state directory of the node on which pmsapp init
// was run.
const FileName = "admin.token"

// NodeFileName is the file in each node's state directory that contains the node's own admin token. The token is valid
// at this node only, and is replaced at each start. It lets anyone who may read the node's keys run commands on this
// machine, also when the cluster's admin token is lost.
const NodeFileName = "node.token"

// Read returns the token in a file of the state directory. Unlike api.ReadToken it is safe for root.
func Read(file string) (string, error) {
	b, err := ownfile.ReadFile(file)
	if errors.Is(err, os.ErrNotExist) {
		return "", api.NoTokenError(file)
	} else if err != nil {
		return "", fmt.Errorf("reading the admin token: %w (name its file with --token-file)", err)
	}

	text, err := textfile.Decode(b)
	if err != nil {
		return "", fmt.Errorf("%s: %w", file, err)
	}

	return strings.TrimSpace(text), nil
}

// NewNodeToken makes the node's own admin token, and returns its digest. If that fails, commands on this machine need
// the cluster's admin token.
func NewNodeToken(c *cluster.Cluster, state string, log *slog.Logger) (digest [sha256.Size]byte) {
	ca, err := c.CA()
	if err == nil {
		token := api.MakeToken(ca)
		if err = ownfile.ReplaceInOwnDir(filepath.Join(state, NodeFileName), []byte(token+"\n")); err == nil {
			return sha256.Sum256([]byte(token))
		}
	}
	log.Warn("the node's own admin token could not be written, so commands on this machine need the "+
		"cluster's", "err", err)
	return digest
}
