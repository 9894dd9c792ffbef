package cli

import (
	"context"
	"crypto/tls"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/setup/bootstrap"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// probeTimeout is how long init --restore waits for nodes of the old cluster. A machine that is off does not answer.
const probeTimeout = 3 * time.Second

// checkFormerCluster returns an error if the cluster of a backup could serve beside the restored one, or would be
// superseded while it runs. backup may be nil.
func (cmd initCmd) checkFormerCluster(e *env, c config.Config, backup *bootstrap.Backup) error {
	if backup == nil || (e.Yes && !backup.LacksLineageKeys()) {
		return nil
	}

	running := runningNodes(e.ctx, backup.State)

	switch {
	case len(running) > 0 && backup.LacksLineageKeys():
		return fmt.Errorf("nodes of the cluster in this backup still run: %s. Without the key of its secrets, a new "+
			"cluster cannot supersede them. Stop the hosts, and pmsApp on all nodes, and then repeat the command",
			and(running))
	case len(running) > 0:
		return fmt.Errorf("nodes of the cluster in this backup still run: %s. A new cluster would supersede them, "+
			"and hosts would lose their storage. Stop the hosts, and pmsApp on all nodes, and then "+
			"repeat the command; --yes begins the new cluster all the same", and(running))
	}

	others := backup.OtherNodes(c.Name)
	if !backup.LacksLineageKeys() || len(others) == 0 || cmd.FormerClusterOff {
		return nil
	}

	risk := fmt.Sprintf("without the key of the backup's secrets, the new cluster cannot supersede %s, which would "+
		"serve old data beside it if they started with their former state", escapeControls(and(others)))

	if t := e.promptTerminal(); t != nil {
		return e.askToGoOn(t, humanize.Capital(risk)+".\nAre they off, and will they stay off until they join again?")
	}

	advice := "confirm with --former-cluster-off that they are off, and stay off until they join again"
	if id := backup.Info.SecretsKeyID; id != "" {
		advice = "give the recovery sheet with the key ID " + escapeControls(id) + " by --sheet FILE (the state " +
			"directory of another node may have it as sheet-ID.txt), or " + advice
	}

	return fmt.Errorf("%s: %s", risk, advice)
}

// runningNodes names the nodes of a catalog backup that still run. A new cluster in the same network would take their
// virtual address, and hosts would lose their storage.
func runningNodes(ctx context.Context, old *catalog.State) []string {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	nodes := old.NodesByName()
	running := make([]string, len(nodes))
	var work sync.WaitGroup
	for i, n := range nodes {
		work.Go(func() {
			if n.Address != "" && isNodeOf(ctx, old, n.Address) {
				running[i] = fmt.Sprintf("%s (%s)", n.Name, n.Address)
			}
		})
	}
	work.Wait()
	return slices.DeleteFunc(running, func(name string) bool { return name == "" })
}

// isNodeOf tells whether a node of the cluster st answers at an address. It reads the node's id from the TLS
// certificate. It cannot verify the certificate, because a backup of the catalog does not contain the cluster's keys.
// That is harmless, because no data is sent to the node.
func isNodeOf(ctx context.Context, st *catalog.State, addr string) bool {
	d := tls.Dialer{Config: &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true}}
	conn, err := d.DialContext(ctx, "tcp", addr)
	if err != nil {
		return false
	}
	defer conn.Close()
	id, err := ids.Parse(conn.(*tls.Conn).ConnectionState().PeerCertificates[0].Subject.CommonName)
	_, known := st.Nodes[ids.Node(id)]
	return err == nil && known
}
