package cli

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// hostCmds are the commands about hosts.
type hostCmds struct {
	List   hostListCmd   `cmd:"" help:"List the hosts and their sessions."`
	Add    hostAddCmd    `cmd:"" help:"Add a host."`
	Remove hostRemoveCmd `cmd:"" help:"Remove a host that has no LUN."`
	Script hostScriptCmd `cmd:"" help:"Print the script that sets a host up for a LUN or a share."`
	Set    hostSetCmd    `cmd:"" help:"Change a host's initiators, CHAP, addresses or paths, or the node on its machine."`
}

type hostListCmd struct{}

func (hostListCmd) Run(e *env, c *api.Client) error {
	hosts, err := c.Hosts(e.ctx)
	if err != nil {
		return err
	}
	// The JSON output lists only hosts that were added by name, because programs pass these names to other
	// commands.
	var others []api.Host
	if !e.JSON {
		s, err := c.Status(e.ctx, false)
		if err != nil {
			return err
		}
		now, err := c.Sessions(e.ctx)
		if err != nil {
			return err
		}
		others = otherHosts(hosts, s.Volumes, now.Sessions)
	}
	return e.show(hosts, func(w io.Writer) {
		row(w, "HOST", "IQN", "CHAP", "PATHS", "LUNS", "SESSION", "SINCE", "DIGESTS", "BURSTS", "COMMANDS",
			"WAIT FOR")
		for _, h := range slices.Concat(hosts, others) {
			hostRows(w, h)
		}
	})
}

// otherHosts returns the hosts that were not registered with `host add`, and so have no name in the catalog. They are
// the initiators that an export allows by IQN, and the initiators that are logged in. The parameter sessions lists the
// iSCSI sessions of all hosts.
func otherHosts(added []api.Host, volumes []api.Volume, sessions []api.Session) (out []api.Host) {
	find := func(iqn string) *api.Host {
		if slices.ContainsFunc(added, func(h api.Host) bool { return admits(h.IQNs, iqn) }) {
			return nil
		}
		i := slices.IndexFunc(out, func(h api.Host) bool { return admits(h.IQNs, iqn) })
		if i < 0 {
			i, out = len(out), append(out, api.Host{Name: "-", IQNs: []string{iqn}})
		}
		return &out[i]
	}
	for _, s := range sessions {
		if h := find(s.Initiator); h != nil {
			h.Sessions = append(h.Sessions, s)
		}
	}
	for _, v := range volumes {
		if v.LUN == nil {
			continue
		}
		users := slices.Clone(v.LUN.Initiators)
		for _, s := range sessions {
			if strings.EqualFold(s.Target, v.LUN.Target) && !admits(users, s.Initiator) {
				users = append(users, s.Initiator)
			}
		}
		for _, iqn := range users {
			if h := find(iqn); h != nil {
				h.CHAPUser, h.Paths = v.LUN.CHAPUser, v.LUN.Paths
				h.LUNs = append(h.LUNs, api.Map{Volume: v.Name, LUN: v.LUN.Number})
			}
		}
	}
	slices.SortFunc(out, func(a, b api.Host) int { return strings.Compare(a.IQNs[0], b.IQNs[0]) })
	return out
}

// hostRows prints a row for each session of a host, and one for each of its iSCSI names that has no session.
func hostRows(w io.Writer, h api.Host) {
	chap, luns := h.CHAPUser, make([]string, len(h.LUNs))
	if h.MutualUser != "" {
		chap += ", mutual " + h.MutualUser
	}
	for i, m := range h.LUNs {
		luns[i] = fmt.Sprintf("%d=%s", m.LUN, m.Volume)
		if m.ReadOnly {
			luns[i] += " (read-only)"
		}
	}
	for _, iqn := range h.IQNs {
		first := []string{h.Name, iqn + fromText(h.Addresses), chap, h.Paths, strings.Join(luns, ", ")}
		logged := false
		for _, s := range h.Sessions {
			if !strings.EqualFold(s.Initiator, iqn) {
				continue
			}
			logged = true
			row(w, append(append([]string{}, first...), s.Node+" from "+s.Remote, s.Since.Local().Format(time.DateTime),
				digests(s),
				fmt.Sprintf("%s/%s", humanize.Size(int64(s.FirstBurst)), humanize.Size(int64(s.MaxBurst))),
				fmt.Sprint(s.Commands),
				describeWaits(s.Waits))...)
		}
		if !logged {
			row(w, append(first, "", "", "", "", "", "")...)
		}
	}
}

// describeWaits says what the SCSI commands of a session wait for, and how long the oldest of them has waited. The
// reasons are in a fixed order, the most common one first.
func describeWaits(w api.Waits) string {
	var all []string
	for _, c := range []struct {
		n    int
		what string
	}{{w.Volume, "the volume"}, {w.Data, "the host's data"}, {w.Order, "earlier ones"}, {w.Memory, "memory"},
		{w.Answers, "the host to take answers"}} {
		if c.n > 0 {
			all = append(all, fmt.Sprintf("%d: %s", c.n, c.what))
		}
	}
	if len(all) == 0 {
		return "-"
	}
	return fmt.Sprintf("%s; the oldest for %.1f s", strings.Join(all, ", "), w.OldestSeconds)
}

func digests(s api.Session) string {
	switch {
	case s.HeaderDigest && s.DataDigest:
		return "header, data"
	case s.HeaderDigest:
		return "header"
	case s.DataDigest:
		return "data"
	}
	return "none"
}

// hostCHAPFlags are the flags for the CHAP credentials of a host.
type hostCHAPFlags struct {
	CHAPUser    string `name:"chap-user" help:"The name that it must prove by CHAP." placeholder:"NAME"`
	MutualUser  string `name:"mutual-user" help:"The name that is proved to it by CHAP." placeholder:"NAME"`
	SecretsFile string `name:"secrets-file" help:"The file of the secrets, 12 to 255 characters each (for Windows 12 to 16): that of --chap-user in the first line, that of --mutual-user in the second; by default they are read from standard input." type:"existingfile" placeholder:"FILE"`
}

// secrets reads the secret of each name that is given.
func (f hostCHAPFlags) secrets(e *env) (chap, mutual string, err error) {
	var wanted []*string
	if f.CHAPUser != "" {
		wanted = append(wanted, &chap)
	}
	if f.MutualUser != "" {
		wanted = append(wanted, &mutual)
	}

	if len(wanted) == 0 {
		if f.SecretsFile != "" {
			err = errors.New("--secrets-file needs --chap-user")
		}
		return "", "", err
	}

	all, err := chapSecrets(e, f.SecretsFile, len(wanted))
	if err != nil {
		return "", "", err
	}
	for i, to := range wanted {
		*to = all[i]
	}

	return chap, mutual, nil
}

type hostAddCmd struct {
	Name  string   `arg:"" help:"A name for the host: letters, digits and hyphens."`
	IQN   []string `name:"iqn" required:"" help:"Its iSCSI name; repeat it for several." type:"initiators" placeholder:"IQN"`
	Paths string   `help:"By which portals it comes: virtual (the virtual address), nodes (each node's own, with multipath) or redirect (any node's own, without)." enum:"virtual,nodes,redirect" default:"virtual"`
	hostCHAPFlags
	addressFlag
}

func (hostAddCmd) examples() []example {
	return []example{{line: "pmsapp host add pve1 --iqn iqn.1993-08.org.debian:01:abc --address 192.168.1.21"}}
}

func (cmd hostAddCmd) Run(e *env) error {
	if cmd.MutualUser != "" && cmd.CHAPUser == "" {
		return errors.New("--mutual-user needs --chap-user")
	}

	chap, mutual, err := cmd.secrets(e)
	if err != nil {
		return err
	}

	h := api.NewHost{Name: cmd.Name, IQNs: cmd.IQN, CHAPUser: cmd.CHAPUser, CHAPSecret: chap,
		MutualUser: cmd.MutualUser, MutualSecret: mutual, Paths: cmd.Paths, Addresses: cmd.Address}

	return e.call(func(c *api.Client) error {
		if _, err := c.AddHost(e.ctx, h); err != nil {
			return err
		}
		return e.done("%s is a host. pmsapp lun map VOLUME %s gives it a LUN.", cmd.Name, cmd.Name)
	})
}

type hostRemoveCmd struct {
	Name string `arg:"" help:"The host's name."`
}

func (hostRemoveCmd) examples() []example {
	return []example{{line: "pmsapp host remove pve1"}}
}

func (cmd hostRemoveCmd) Run(e *env, c *api.Client) error {
	out, err := c.EndHost(e.ctx, cmd.Name)
	if err != nil {
		return err
	}
	return e.reportDisconnected(out, "%s is no host any more.", cmd.Name)
}
