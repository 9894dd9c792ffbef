package forcequorum

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/ownfile"
	"github.com/pmsapp/pmsapp/internal/twonodes"
)

// The last survivor of three or more nodes starts a new cluster in three steps. First, the admin's API call writes an
// order file into the state directory, and restarts the node. Second, the node replaces the catalog while it starts
// (ForceNewCluster). Third, it becomes the leader and adopts its replicas (adopt_replicas.go). The order file is kept
// until the end, so each step resumes after a crash.

// orderFile is the name of the order in the state directory (docs/dev/FORMATS.md).
const orderFile = "anew"

// newClusterOrder is the content of orderFile: an admin's confirmed order to start a new cluster on this node.
type newClusterOrder struct {
	Node   ids.Node            `json:"Node"`   // the identity that starts the new cluster
	Keep   string              `json:"Keep"`   // the name of the directory that gets the former catalog
	Others []string            `json:"Others"` // the addresses at which nothing has answered
	Adopt  []twonodes.Adoption `json:"Adopt"`
}

// readOrder reads the order to start a new cluster from the state directory dir. It returns fs.ErrNotExist if there is
// no order.
func readOrder(dir string) (o newClusterOrder, err error) {
	path := filepath.Join(dir, orderFile)
	b, err := ownfile.ReadFile(path)
	if err != nil {
		return o, err
	}
	if json.Unmarshal(b, &o) != nil || o.Node.IsZero() || !filepath.IsLocal(o.Keep) {
		return o, fmt.Errorf("%s is corrupt: remove it, and see \"Most catalogs are lost\" in the manual", path)
	}
	return o, nil
}

// IsOrdered tells whether the node with the state directory dir is still to form a new cluster, or to adopt replicas.
func IsOrdered(dir string) bool {
	_, err := readOrder(dir)

	return err == nil
}

func (o newClusterOrder) write(dir string) error {
	b, err := json.Marshal(o)
	if err != nil {
		return err
	}
	return ownfile.ReplaceInOwnDir(filepath.Join(dir, orderFile), b)
}

// orderNewCluster checks whether this node may start a new cluster. If the admin has confirmed that the other nodes are
// off, it writes the order file and schedules a restart. It returns before the node restarts.
func (n Node) orderNewCluster(ctx context.Context, g api.GoAlone) (api.Alone, error) {
	plan, st, err := n.Cluster.PlanNewCluster(ctx, cluster.ForceQuorumRequest{AnswersAt: n.reachableAddress,
		Replica: n.inspectReplica,
		Partly:  g.Partly})
	if err != nil {
		return api.Alone{}, err
	}
	out := api.Alone{Done: plan.Already, Node: n.Name, Waiting: waitingVolumes(plan.Waiting),
		LastLeader: n.LastLeader()}
	o := newClusterOrder{Node: n.Cluster.Self(), Keep: cluster.ArchiveDirName(time.Now()), Adopt: plan.Adopt,
		Others: []string{n.Virtual}}
	for _, other := range plan.Without {
		out.Others = append(out.Others, api.LostNode{Name: other.Name,
			AwaySince: warning.NodeOffline.Since(warning.Node(other.Name), st)})
		o.Others = append(o.Others, n.addressesOf(other)...)
	}
	out.Loss = describeLoss(out)
	if plan.Already || !g.OtherIsOff {
		return out, nil
	}
	if err := o.write(n.Dir); err != nil {
		return api.Alone{}, err
	}
	n.Restart()
	return out, nil
}

// describeLoss says when the survivor last had a leader, since when the other nodes had been offline, and what is lost
// if they have gone on without it.
func describeLoss(a api.Alone) string {
	const layout = time.DateTime + " MST"

	text := a.Node + " does not know when it last had a leader."
	if !a.LastLeader.IsZero() {
		text = fmt.Sprintf("%s last had a leader at %s.", a.Node, a.LastLeader.Local().Format(layout))
	}

	var others []string
	for _, n := range a.Others {
		others = append(others, n.Name)
		if !n.AwaySince.IsZero() {
			text += fmt.Sprintf(" %s had been offline since %s.", n.Name, n.AwaySince.Local().Format(layout))
		}
	}

	majority := strings.Join(others, " and ")
	if votes := len(others) + 1; votes > 3 {
		majority = fmt.Sprintf("%d of the other nodes", votes/2+1)
	}

	return fmt.Sprintf("%s If %s have run together without %s, what was written and changed then is lost, and volumes "+
		"that were deleted or purged then are back. %[3]s cannot know whether they have.", text, majority, a.Node)
}

// recheckTimeout is how long ForceNewCluster waits for an answer from the other nodes. It can be short, because the
// admin's API call has already probed them for longer, usually only a moment ago.
const recheckTimeout = 2 * time.Second

// ForceNewCluster replaces the catalog in the state directory dir, if an admin has ordered that. The node must not run
// yet. address is its address for other nodes.
func ForceNewCluster(ctx context.Context, dir, address string, log *slog.Logger) error {
	o, err := readOrder(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	keep := filepath.Join(dir, o.Keep)
	if _, err := os.Stat(keep); errors.Is(err, fs.ErrNotExist) { // nothing has changed yet
		soon, cancel := context.WithTimeout(ctx, recheckTimeout)
		defer cancel()
		if at := firstOpen(soon, o.Others); at != "" {
			log.Warn("this node does not form a new cluster, because another node answers again", "address", at)
			return os.Remove(filepath.Join(dir, orderFile))
		}
		if err := context.Cause(ctx); err != nil { // a cancelled call does not show that a node is dead
			return err
		}
		log.Warn("this node forces quorum and forms a new cluster, because an admin says that all others are dead",
			"former", keep)
	}
	return cluster.ForceNewCluster(cluster.NewClusterRequest{Dir: dir, Keep: keep, Node: o.Node, Address: address})
}
