package cli

import (
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// shareCmd are the commands for shares.
type shareCmd struct {
	List     shareListCmd     `cmd:"" help:"List the shares."`
	Show     shareShowCmd     `cmd:"" help:"Show a share, and what its users and its top-level directories take."`
	Enable   shareEnableCmd   `cmd:"" help:"Switch NFS on at all storage nodes."`
	Disable  shareDisableCmd  `cmd:"" help:"Switch NFS off again."`
	Create   shareCreateCmd   `cmd:"" help:"Create a share."`
	Set      shareSetCmd      `cmd:"" help:"Change the class of a share, or the owner or the mode of its top folder."`
	Mkdir    shareMkdirCmd    `cmd:"" help:"Create a folder in a share, such as the home folder of a user."`
	Quota    shareQuotaCmd    `cmd:"" help:"Limit the space that each user of a share may take."`
	Resize   shareResizeCmd   `cmd:"" help:"Make a share larger while it is in use."`
	Delete   shareDeleteCmd   `cmd:"" help:"Delete a share and its files."`
	Export   shareExportCmd   `cmd:"" help:"Export a share to NFS clients."`
	Unexport shareUnexportCmd `cmd:"" help:"End the export of a share, or that to some clients; its files stay."`
	Locks    shareLocksCmd    `cmd:"" help:"List the locks that clients have on files."`
	Unlock   shareUnlockCmd   `cmd:"" group:"For repairs:" help:"Free the locks of a host that is gone for good."`

	ResetClock shareResetClockCmd `cmd:"" group:"For repairs:" help:"Set the clock of a share back, if it dates its files in the future."`

	UncertainFiles shareUncertainFilesCmd `cmd:"" group:"For repairs:" help:"List the files that may be corrupt since volume force."`
	AcceptFiles    shareAcceptFilesCmd    `cmd:"" group:"For repairs:" help:"Let clients use uncertain files again, as they are."`
}

type shareListCmd struct{}

func (shareListCmd) Run(e *env) error {
	return e.call(func(c *api.Client) error {
		all, err := c.Shares(e.ctx)
		if err != nil {
			return err
		}
		defer noteAlerts(e, all, alertsOfShare)
		return e.show(all, func(w io.Writer) {
			t := guestTable{head: []string{"SHARE", "SIZE", "USED", "FILES", "STATE", "REPLICAS", "CLIENTS"}}
			for _, s := range all {
				clients := []string{}
				for _, r := range s.Rules {
					clients = append(clients, r.Client)
				}
				t.add(api.GuestColumn(nil, s.Guests), s.Name, humanize.Size(s.Size), humanize.Size(s.Used),
					fmt.Sprint(s.Files), s.State, describeReplicas(s.Volume), strings.Join(clients, ", "))
			}
			t.print(w)
		})
	})
}

type shareShowCmd struct {
	Share string `arg:"" help:"The share's name."`
}

func (shareShowCmd) examples() []example {
	return []example{{line: "pmsapp share show images"}}
}

func (cmd shareShowCmd) Run(e *env) error {
	return e.call(func(c *api.Client) error {
		s, err := c.Share(e.ctx, cmd.Share)
		if err != nil {
			return err
		}
		return e.show(s, func(w io.Writer) { showShare(w, s) })
	})
}

func showShare(w io.Writer, s api.Share) {
	line := fieldPrinter(w)
	line("name", "%s", s.Name)
	line("size", "%s (%d bytes), %s used by %d files", humanize.Size(s.Size), s.Size, humanize.Size(s.Used), s.Files)
	open := "open"
	if !s.Open {
		open = "not open"
	}
	line("state", "%s, %s", s.State, open)
	showAlerts(line, s.Alerts)
	for _, r := range s.Replicas {
		line("replica", "on %s in pool %s: %s%s", r.Node, r.Pool, r.State, describeResync(r))
	}
	showVolumeLoss(line, s.Volume)
	showClass(line, s.Volume)
	showDurability(line, s.Volume)
	if s.Owner != "" { // A share without a file tree has none.
		line("top folder", "owner %s, mode %s", s.Owner, s.Mode)
	}
	if len(s.Rules) == 0 {
		line("exported", "no")
	}
	for _, r := range s.Rules {
		how := "read and write"
		if r.ReadOnly {
			how = "read only"
		}
		if r.Secure {
			how += ", from ports below 1024"
		}
		if r.ManageGIDs {
			how += ", groups looked up"
		}
		line("exported", "to %s: %s, squash %s (uid %d, gid %d)", r.Client, how, r.Squash, r.AnonUID, r.AnonGID)
	}
	for _, at := range s.Servers {
		line("mount", "%s", at.MountCommand(s.Path))
	}
	for _, warning := range s.Warnings {
		line("warning", "%s", warning)
	}
	showUsers(line, s)
	for _, u := range s.Usages {
		line("usage", "%s in %d files: %s", humanize.Size(u.Used), u.Files, u.Name)
	}
}

type shareCreateCmd struct {
	Name     string   `arg:"" help:"The share's name: letters, digits, and - _ . between them."`
	Size     size     `required:"" help:"Its size, as in 200G." placeholder:"SIZE"`
	Replicas int      `help:"How many copies, each on a node of its own: 1 to 3. By default 2, or as many as there are --nodes." placeholder:"N"`
	Nodes    []string `help:"The nodes that get them; by default those with the most unprovisioned space." placeholder:"NODE"`

	OverSubscribe bool `help:"Provision more than volumes.over_subscription allows."`
	classFlag
	durabilityFlag

	For string `help:"Who uses it: hypervisors, as root, or people, who may all make files in its top folder. A terminal asks." enum:",hypervisors,people" default:"" placeholder:"WHOM"`
	ownerFlags

	Client []string `sep:"none" help:"Export it to these clients at once." placeholder:"CLIENT"`
	Quota  *size    `help:"The space that each user may take." placeholder:"SIZE"`
}

func (shareCreateCmd) examples() []example {
	return []example{{line: "pmsapp share create office --size 1T --for people --client 192.168.1.0/24"}}
}

// Help implements kong.HelpProvider.
func (shareCreateCmd) Help() string {
	return "If a share's pools are short of space, df shows less than the share's real size. Preallocating a disk " +
		"image reserves no space, because zeros take none."
}

func (cmd shareCreateCmd) Run(e *env) error {
	n := api.NewVolume{Name: cmd.Name, Size: int64(cmd.Size), Replicas: cmd.Replicas, Nodes: cmd.Nodes,
		Durability: cmd.Durability, Class: cmd.Class, OverSubscribe: cmd.OverSubscribe}
	n.Replicas = n.ReplicaCount()

	clients, err := clientsOf(e.ctx, cmd.Client, net.DefaultResolver.LookupNetIP)
	if err != nil {
		return err
	}

	return e.call(func(c *api.Client) (err error) {
		if cmd.For == "" && cmd.ownerFlags == (ownerFlags{}) {
			if cmd.For, err = e.usersOfShare(); err != nil {
				return err
			}
		}
		if n.ShareOwner = api.ShareOwner(cmd.ownerFlags); cmd.For == forPeople && n.Mode == "" {
			n.Mode = modeWorldWritable
		}
		if err := e.offerNFS(c); err != nil {
			return err
		}
		s, err := c.CreateShare(e.ctx, n)
		if err != nil {
			return err
		}
		defer e.noteRemark(s.Volume)

		if cmd.Quota != nil {
			s, err = c.SetQuota(e.ctx, cmd.Name, api.SetQuota{Limit: fmt.Sprint(int64(*cmd.Quota))})
		}

		rule, squash := api.NewShareRule{Clients: prefixes(clients)}, ""
		if cmd.For == forHypervisors {
			rule.Squash, squash = "none", " --squash none"
		}
		if err == nil && cmd.Client != nil {
			s, err = c.SetShareRule(e.ctx, cmd.Name, rule)
		}
		if err != nil {
			return fmt.Errorf("%s is created, so go on with pmsapp share quota and share export: %w", n.Name, err)
		}

		return e.show(s, func(w io.Writer) {
			if cmd.Client != nil {
				showShare(w, s)
				return
			}

			fmt.Fprintf(w, "%s has %s. pmsapp share export %s --client PREFIX%s lets clients use it.\n", s.Name,
				humanize.Size(s.Size), s.Name, squash)
			if s.Durability == api.Memory {
				fmt.Fprintf(w, "Its durability is memory. %s\n", describeDurability(s.Volume))
			}
			for _, warning := range s.Warnings {
				fmt.Fprintf(w, "Warning: %s\n", warning)
			}
		})
	})
}

type shareResizeCmd struct {
	Share string  `arg:"" help:"The share's name."`
	Size  newSize `arg:"" help:"Its new size, as in 300G; +50G makes it larger by that."`

	OverSubscribe bool `help:"Provision more than volumes.over_subscription allows."`
}

func (shareResizeCmd) examples() []example {
	return []example{{line: "pmsapp share resize images +100G"}}
}

func (cmd shareResizeCmd) Run(e *env) error {
	return e.call(func(c *api.Client) error {
		s, err := c.Share(e.ctx, cmd.Share) // this call refuses a volume that is not a share
		if err != nil {
			return err
		}
		v, err := c.ResizeVolume(e.ctx, cmd.Share, api.NewSize{Size: cmd.Size.of(s.Size),
			OverSubscribe: cmd.OverSubscribe})
		if err != nil {
			return err
		}
		return e.show(v, func(w io.Writer) { fmt.Fprintf(w, "%s has %s.\n", v.Name, humanize.Size(v.Size)) })
	})
}

type shareDeleteCmd struct {
	Share string `arg:"" help:"The share's name."`
	Purge bool   `help:"Delete it permanently, without the trash."`
}

func (shareDeleteCmd) examples() []example {
	return []example{{line: "pmsapp share delete images"}}
}

func (cmd shareDeleteCmd) Run(e *env) error {
	if cmd.Purge && !e.Yes && e.promptTerminal() == nil {
		return fmt.Errorf("purging %s destroys its files: use --yes if that is what you want; its snapshots are "+
			"destroyed, too", cmd.Share)
	}
	return e.call(func(c *api.Client) error {
		if cmd.Purge {
			if err := e.confirm("Purge it?", func() (string, error) {
				if _, err := c.Share(e.ctx, cmd.Share); err != nil {
					return "", err
				}
				snapshots, _ := e.snapshotsOf(c, cmd.Share)
				return "Purging " + cmd.Share + " destroys its files" + snapshots + ".",
					c.MayDeleteVolume(e.ctx, cmd.Share, true, false)
			}); err != nil {
				return err
			}
		}
		was, scratch := e.scratch(c, cmd.Share)
		if err := c.DeleteShare(e.ctx, cmd.Share, cmd.Purge); err != nil {
			return err
		}
		if cmd.Purge || scratch && e.skippedTrash(c, was) {
			return e.done("%s and its files are deleted.", cmd.Share)
		}
		return e.done("%s is in the trash: pmsapp volume restore %s brings it back.", cmd.Share, cmd.Share)
	})
}

type shareUnexportCmd struct {
	Share  string   `arg:"" help:"The share's name."`
	Client []string `sep:"none" help:"Only the rules for these clients, named as for share export; by default all." placeholder:"CLIENT"`
}

func (shareUnexportCmd) examples() []example {
	return []example{{line: "pmsapp share unexport images --client 192.168.1.0/24"}}
}

func (cmd shareUnexportCmd) Run(e *env) error {
	clients, err := clientsOf(e.ctx, cmd.Client, net.DefaultResolver.LookupNetIP)
	if err != nil {
		return err
	}
	return e.call(func(c *api.Client) error {
		if len(clients) == 0 {
			err = c.UnexportShare(e.ctx, cmd.Share, "")
		} else {
			err = c.UnexportShareTo(e.ctx, cmd.Share, prefixes(clients))
		}
		if err != nil {
			return err
		}
		return e.done("%s is not exported so any more.", cmd.Share)
	})
}

type shareDisableCmd struct{}

func (shareDisableCmd) Run(e *env) error { return e.setNFS(api.SetNFS{On: new(false)}) }
