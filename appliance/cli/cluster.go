package cli

import (
	"context"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// clusterCmds are the commands about the whole cluster.
type clusterCmds struct {
	Shutdown    shutdownCmd     `cmd:"" help:"Close all volumes, then stop all nodes."`
	Wait        clusterWaitCmd  `cmd:"" help:"Wait until all nodes are online, all replicas are in sync, and all moves, drains, removals and replacements have ended. Then one node may be restarted."`
	Meet        clusterMeetCmd  `cmd:"" group:"For repairs:" name:"rediscover" help:"Give this node the new addresses of others that it cannot find."`
	GoAlone     goAloneCmd      `cmd:"" group:"For repairs:" name:"force-quorum" help:"Force quorum: let this node continue without all others, which are dead."`
	Certificate certificateCmd  `cmd:"" help:"Print the SHA-256 of the certificate that this node shows to browsers, to compare it with theirs."`
	Rekey       rekeyCmd        `cmd:"" group:"For repairs:" help:"Give all nodes new keys, so that those on disks that have left your control open nothing any more."`
	Space       clusterSpaceCmd `cmd:"" help:"Show or change how far pools may be over-provisioned, and whether a full pool purges the trash."`
	Protection  protectionCmd   `cmd:"" help:"Show what protects the data and what is missing, or dismiss an item of that checklist."`
	Name        clusterNameCmd  `cmd:"" help:"Show or set the name that the web interface, notifications and metrics show."`
	Upgrade     struct {
		Apply  upgradeApplyCmd  `cmd:"" help:"Update Debian and pmsApp on all appliances, one after the other, with reboots where needed."`
		Due    upgradeDueCmd    `cmd:"" hidden:"" help:"Succeed if this appliance may install security updates unattended now."`
		Check  upgradeCheckCmd  `cmd:"" help:"Show whether a node may be upgraded now, and which is the next."`
		Finish upgradeFinishCmd `cmd:"" help:"Enable the features of the new release: no node can be downgraded afterwards."`
	} `cmd:"" help:"Upgrades of the whole cluster."`
}

type shutdownCmd struct{}

// Help implements kong.HelpProvider.
func (shutdownCmd) Help() string {
	return "Volumes get at most 5 s to finish their I/O. After this command the nodes stay down, unless their UPS " +
		"was on battery in the last 45 s. Nodes that have stopped because of their UPS start again under systemd " +
		"when mains power returns."
}

func (cmd shutdownCmd) Run(e *env) error {
	return e.call(func(c *api.Client) error {
		start := e.startNeeds(c)
		if err := c.ShutdownCluster(e.ctx); err != nil {
			return err
		}
		return e.done("All volumes are closed; the nodes are stopping. Any of them may be started first.%s", start)
	})
}

// startNeeds returns a note, preceded by a newline, on what is needed to unlock the encrypted machines after the
// shutdown. It returns "" for an unencrypted cluster, and if the leader does not respond quickly, because a shutdown
// may be urgent.
func (e *env) startNeeds(c *api.Client) string {
	ctx, cancel := context.WithTimeout(e.ctx, 3*time.Second)
	defer cancel()
	if x, err := c.Encryption(ctx); err == nil && x.Disks != nil && x.Disks.Start != "" {
		return "\nDisk encryption is on. " + x.Disks.Start
	}
	return ""
}
