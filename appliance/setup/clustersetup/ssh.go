package clustersetup

import (
	"context"
	_ "embed"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

//go:embed session.sh
var sessionScript string

// asRoot runs its argument as root. sudo asks for its password by a line of the session.
const asRoot = `[ "$(id -u)" = 0 ] && exec sh -c "$0"; exec sudo -S -p "` + marker + needsPassword + `
" sh -c "$0" 2>&1`

// proxmoxSSH prints the words of the command by which Proxmox reaches a host of its cluster, one in each line. It fails
// for any other name.
const proxmoxSSH = `use PVE::Cluster; use PVE::SSHInfo; PVE::Cluster::cfs_update();
PVE::Cluster::get_members()->{$ARGV[0]} or exit 1;
print join("\n", @{ PVE::SSHInfo::ssh_info_to_command(PVE::SSHInfo::get_ssh_info($ARGV[0])) })`

// sessionCommand returns the command that runs session.sh on a machine. The name has passed Options.Validate.
func sessionCommand(ctx context.Context, name string, admin Admin) []string {
	own, _ := os.Hostname() // Without its name, this machine is reached by ssh, too.
	if short, _, _ := strings.Cut(own, "."); name == own || name == short {
		return []string{"sh", "-c", asRoot, sessionScript}
	}

	ssh := []string{"ssh", name}
	if words, err := exec.CommandContext(ctx, "perl", "-e", proxmoxSSH, name).Output(); err == nil {
		ssh = strings.Split(string(words), "\n")
	}

	// ssh takes the first value of an option, so these overrule the configuration.
	options := strings.Fields("-T -a -x -oClearAllForwardings=yes -oConnectTimeout=10 -oServerAliveInterval=10")
	if admin.Choose == nil {
		options = append(options, "-oStrictHostKeyChecking=yes")
	}
	if admin.AskSecret == nil {
		options = append(options, "-oBatchMode=yes")
	}

	return append(slices.Insert(ssh, 1, options...), "sh -c "+humanize.Word(asRoot)+" "+humanize.Word(sessionScript))
}
