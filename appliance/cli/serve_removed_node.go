package cli

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/pmsapp/pmsapp/appliance"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/extensions"
	"github.com/pmsapp/pmsapp/appliance/setup/check"
	"github.com/pmsapp/pmsapp/appliance/storage/luks"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/ownfile"
)

// A node that was removed from its cluster exits, and exits again at every later start. CLI commands on its machine
// then get no answer, and only the log would say why. `pmsapp serve` therefore records the removal in a file in the
// state directory, from which the CLI commands report it.

// removal is the content of the file removalName.
type removal struct {
	// Identity is the SHA-256 digest of the file "identity". The record is valid only for that identity, so it becomes
	// void when the machine joins again and gets a new one.
	Identity string    `json:"identity"`
	Learned  time.Time `json:"learned"` // when the node learned that it was removed
	// Replaced says which machine has taken this one's place, and what to do. It is empty if an admin has removed the
	// node.
	Replaced string `json:"replaced,omitempty"`
}

const removalName = "removed"

// runNode runs this machine's node until the command is interrupted, or the node cannot go on.
func (e *env) runNode() error {
	err := appliance.Serve(e.ctx, e.Config, e.Err, check.ForNode(e.Config), extensions.All)
	if errors.Is(err, cluster.ErrRemoved) || errors.Is(err, cluster.ErrReplaced) {
		if c, wrong := config.Load(e.Config); wrong == nil {
			err = errors.Join(err, recordRemoval(c.State, err, time.Now()))
		}
	}
	return err
}

// recordRemoval records that the node of a state directory was removed. The parameter why is the error with which the
// node exited. An existing record is not overwritten, because a service manager restarts the node repeatedly, and each
// start ends with the same error.
func recordRemoval(state string, why error, now time.Time) error {
	if _, recorded := removalOf(state); recorded {
		return nil
	}
	r := removal{Identity: identityDigest(state), Learned: now.UTC().Truncate(time.Second)}
	if errors.Is(why, cluster.ErrReplaced) {
		r.Replaced = why.Error()
	}
	b, err := json.Marshal(r)
	if err != nil {
		return fmt.Errorf("recording the removal: %w", err)
	}
	return ownfile.ReplaceInOwnDir(filepath.Join(state, removalName), append(b, '\n'))
}

// removalOf reads the record in a state directory which says that the node was removed from its cluster. The result
// removed is false if there is no such record, or if the record is for an earlier identity of the node.
func removalOf(state string) (r removal, removed bool) {
	b, err := ownfile.ReadFile(filepath.Join(state, removalName))
	if err != nil || json.Unmarshal(b, &r) != nil {
		return removal{}, false
	}
	return r, r.Identity != "" && r.Identity == identityDigest(state)
}

// isRemovedHere tells whether the CLI is talking to this machine's own node, that node has the given name, and an admin
// has removed it from the cluster.
func (e *env) isRemovedHere(node string) bool {
	c, err := config.Load(e.Config)
	if err != nil || len(e.API) > 0 || c.Name != node {
		return false
	}
	r, removed := removalOf(c.State)
	return removed && r.Replaced == ""
}

// identityDigest returns the digest of the file "identity" in a node's state directory, or "" if the file cannot be
// read.
func identityDigest(state string) string {
	b, err := ownfile.ReadFile(filepath.Join(state, "identity"))
	if err != nil {
		return ""
	}
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:])
}

// text tells the user that the node was removed or replaced, and what becomes of its data.
func (r removal) text() string {
	if r.Replaced != "" {
		return r.Replaced
	}
	return fmt.Sprintf("this node was removed from its cluster, and learned that on %s. It serves nothing any more, "+
		"and the other nodes have the data of all volumes", r.Learned.Local().Format("2006-01-02 15:04"))
}

// todo says how the machine of a removed node can join again. If another machine has replaced it, todo says how to
// reach the cluster's API instead. c is the node's configuration, and the parameter file is the path of that
// configuration.
func (r removal) todo(c config.Config, file string) string {
	if r.Replaced != "" {
		return "to ask the cluster from here, give --api and --token-file"
	}
	stop := "stop pmsapp serve"
	if file == defaultConfig {
		stop = "systemctl stop pmsapp"
	}
	if luks.IsEncrypted(c.State) {
		stop += fmt.Sprintf("; systemctl stop pmsapp-tang.socket; umount %s; mv %[1]s.luks %[1]s; "+
			"find /var/lib/pmsapp-unlock -type f -exec shred -u {} +; rm -r /var/lib/pmsapp-unlock", c.State)
	}
	join, token, pools, keep := "pmsapp join TOKEN", "pmsapp node token", "", ""
	if _, witness, err := cluster.PeekIdentity(c.State); witness && err == nil {
		join, token = join+" --witness", token+" --witness"
	}
	if file != defaultConfig {
		join += " --config " + file
	}
	if len(c.Pools) > 0 {
		pools = fmt.Sprintf("name new, empty directories or disks as pools in %s; ", file)
		keep = ". Nobody uses the replicas in the old pools any more: erase them when pmsapp status on another node " +
			"shows no warning"
	}
	return fmt.Sprintf("to use the machine again, %s; mv %s %s.old; %s%s, where TOKEN is what %s prints on another "+
		"node%s", stop, c.State, c.State, pools, join, token, keep)
}
