package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

type lunExportCmd struct {
	Volume     string   `arg:"" help:"The volume's name."`
	Host       []string `help:"A host (pmsapp host add) that may log in, by its own initiators, CHAP and addresses; repeat it for several." placeholder:"HOST"`
	Initiator  []string `help:"The iSCSI name of another machine that may log in; repeat it for several." type:"initiators" placeholder:"IQN"`
	CHAPUser   string   `name:"chap-user" help:"The name that hosts must prove by CHAP." placeholder:"NAME"`
	SecretFile string   `name:"chap-secret-file" help:"The file of the CHAP secret, 12 to 255 characters (for Windows 12 to 16); by default it is read from standard input." type:"existingfile" placeholder:"FILE"`
	Paths      *string  `help:"By which portals hosts come: virtual (the virtual address), nodes (each node's own, with multipath) or redirect (any node's own, without). A new export has virtual." enum:"virtual,nodes,redirect" placeholder:"virtual|nodes|redirect"`
	Change     bool     `help:"Change an export that exists. What you do not name stays."`
	Everybody  bool     `help:"Admit any iSCSI name. Without --address and CHAP, every machine can then read and overwrite the volume."`
	NoCHAP     bool     `name:"no-chap" help:"With --change: end CHAP."`

	AddInitiator []string `name:"add-initiator" help:"The iSCSI name of one more host that may log in to an export that exists; all others go on. Repeat it for several." type:"initiators" placeholder:"IQN"`
	ReadOnlyHost []string `name:"read-only-host" help:"One of its hosts that may not write; repeat it for several." placeholder:"HOST"`
	OnlyHosts    bool     `name:"only-hosts" help:"With --change: admit no initiators but those of its hosts."`
	addressFlag
	ReadOnly bool `xor:"writes" help:"Refuse the writes of all hosts."`
	Writable bool `xor:"writes" help:"With --change: let hosts write again."`
}

func (lunExportCmd) examples() []example {
	return []example{
		{"Give a volume to a machine that was not added as a host:",
			"pmsapp lun export vm1 --initiator iqn.1998-01.com.example:host1 --address 192.168.1.21"},
		{"Change which hosts may use a volume:", "pmsapp lun export vm1 --change --host esx1 --host esx2 --only-hosts"},
	}
}

// Help implements kong.HelpProvider.
func (lunExportCmd) Help() string {
	return "--address and --chap-user hold only for the initiators that belong to none of the export's hosts. A " +
		"change with --initiator ends the access of the hosts that it does not name.\n\n" +
		"CHAP works with MD5, SHA-1, SHA-256 and SHA3-256. Linux in FIPS mode needs node.session.auth.chap_algs = " +
		"SHA256.\n\n" +
		"For a libvirt pool of type iscsi-direct, enter the target name by hand, because find-storage-pool-sources " +
		"crashes libvirt 9.0."
}

func (cmd lunExportCmd) Run(e *env) error {
	l := api.NewLUN{Volume: cmd.Volume, Initiators: cmd.Initiator, CHAPUser: cmd.CHAPUser, Change: cmd.Change,
		Paths: *cmp.Or(cmd.Paths, new("")), Addresses: cmd.Address, Everybody: cmd.Everybody, NoCHAP: cmd.NoCHAP,
		Hosts: cmd.Host, ReadOnlyHosts: api.HostList(cmd.ReadOnlyHost), OnlyHosts: cmd.OnlyHosts}
	if cmd.ReadOnly || cmd.Writable {
		l.ReadOnly = &cmd.ReadOnly
	}
	namesHosts := len(cmd.Host)+len(cmd.ReadOnlyHost) > 0 || cmd.OnlyHosts
	changesRest := len(cmd.Initiator) > 0 || cmd.Change || l.ReadOnly != nil || l.Everybody || l.NoCHAP || namesHosts
	switch {
	case len(cmd.AddInitiator) > 0 && changesRest:
		return usageError{error: errors.New("--add-initiator keeps the rest of the export as it is: leave out " +
			"--host, --initiator, --everybody, --change, --read-only and --no-chap")}
	case cmd.CHAPUser != "":
		s, err := chapSecrets(e, cmd.SecretFile, 1)
		if err != nil {
			return err
		}
		l.CHAPSecret = s[0]
	case cmd.SecretFile != "":
		return errors.New("--chap-secret-file needs --chap-user")
	}
	return e.call(func(c *api.Client) error {
		var effect string
		if len(cmd.AddInitiator) > 0 || cmd.Change {
			v, err := findVolume(e, c, cmd.Volume)
			hasOnlyOwnRule := v.LUN != nil && len(v.LUN.Hosts) == 0 && !namesHosts
			if err == nil && len(cmd.AddInitiator) > 0 {
				l, err = withInitiators(v, cmd.AddInitiator, l)
			}
			if err != nil {
				return err
			}
			if hasOnlyOwnRule {
				effect = effectOfChange(*v.LUN, withUnnamed(l, *v.LUN), nil)
			}
		}
		out, err := c.Export(e.ctx, l)
		if err != nil {
			return err
		}
		return e.show(out, func(w io.Writer) {
			printExport(w, out, effect)
			e.mentionScript(w, out.Volume)
		})
	})
}

// isLimited reports whether an allowlist restricts the source addresses from which hosts may log in.
func isLimited(addresses []string) bool { return api.Allowed(addresses, nil).Limited }

func printExport(w io.Writer, out api.LUN, effect string) {
	fmt.Fprintf(w, "%s is LUN %d of %s\n", out.Volume, out.Number, out.Target)
	if len(out.Addresses)+len(out.Hosts) > 0 || out.ReadOnly {
		fmt.Fprintf(w, "  for %s\n", describeAccess(out))
	}
	for _, p := range out.HostPortals {
		fmt.Fprintf(w, "  %s\n", api.ISCSIURL(p, out.Target, out.Number))
	}
	if len(out.CutOff) > 0 {
		fmt.Fprintf(w, "%s was in use, and is gone for: %s.\n", out.Volume, strings.Join(out.CutOff, ", "))
	}
	proposeHosts(w, out)
	if out.StillReserved {
		fmt.Fprintln(w, api.StillReservedText([]string{out.Volume}))
	}
	switch {
	case effect != "":
		fmt.Fprintln(w, effect)
	case len(out.Initiators) == 0 && out.CHAPUser == "" && len(out.Addresses) == 0 && !out.ReadOnly:
		fmt.Fprintf(w, "Any host may log in and write. For some only: pmsapp lun export %s --change "+
			"--initiator IQN --address ADDRESS\n", out.Volume)
	}
}

// describeAccess says who may use an export, and how.
func describeAccess(l api.LUN) string {
	var all []string
	for _, m := range l.HostLUNs {
		all = append(all, describeHostAccess(m))
	}
	if own := describeOwnRule(l); own != "" {
		all = append(all, own)
	}
	return strings.Join(all, "; ")
}

// describeOwnRule says who may use an export apart from its hosts, or returns "" if nobody may.
func describeOwnRule(l api.LUN) string {
	initiators, addresses := l.OwnRule()
	if len(l.Hosts) > 0 && len(initiators) == 0 {
		return ""
	}

	who := cmp.Or(strings.Join(initiators, ","), "any") + fromText(addresses)
	if l.ReadOnly {
		who += ", read-only"
	}
	return who
}

func describeHostAccess(m api.Map) string {
	if m.ReadOnly {
		return "host " + m.Host + ", read-only"
	}
	return "host " + m.Host
}

// proposeHosts says how an export can name the hosts whose initiators it lists.
func proposeHosts(w io.Writer, l api.LUN) {
	if len(l.KnownHosts) > 0 {
		fmt.Fprintf(w, "The CHAP and addresses of %s do not hold here. To make them hold: pmsapp lun map %s %s\n",
			humanize.Names(l.KnownHosts), l.Volume, strings.Join(l.KnownHosts, " "))
	}
}

// withInitiators returns the request that adds initiators to the existing export of a volume. They get the addresses
// and CHAP of asked, unless they would share these with other initiators.
func withInitiators(v api.Volume, more []string, asked api.NewLUN) (api.NewLUN, error) {
	hasRule := asked.Addresses != nil || asked.CHAPUser != ""

	switch {
	case v.LUN == nil:
		return api.NewLUN{}, api.Errorf(api.ErrNotFound, fmt.Sprintf("pmsapp lun export %s --initiator %s exports it",
			v.Name, more[0]), "%s is not exported", v.Name)
	case len(v.LUN.Initiators) == 0:
		return api.NewLUN{}, api.Errorf(api.ErrConflict, fmt.Sprintf("pmsapp lun export %s --change --initiator IQN "+
			"allows only some", v.Name), "the export of %s names no hosts, so every host may log in already", v.Name)
	case hasRule && describeOwnRule(*v.LUN) != "":
		return api.NewLUN{}, api.Errorf(api.ErrConflict, fmt.Sprintf("set them for all with pmsapp lun export %s "+
			"--change, and then add the initiator without them", v.Name),
			"--address and --chap-user would also hold for the other initiators of %s", v.Name)
	}
	l := api.NewLUN{Volume: v.Name, Initiators: slices.Clone(v.LUN.Initiators), Addresses: asked.Addresses,
		CHAPUser: cmp.Or(asked.CHAPUser, v.LUN.CHAPUser), CHAPSecret: asked.CHAPSecret, Paths: v.LUN.Paths,
		Change: true}
	for _, name := range more {
		if !admits(l.Initiators, name) {
			l.Initiators = append(l.Initiators, name)
		}
	}
	return l, nil
}

// withUnnamed adds to a change what it does not name, and what the leader therefore keeps.
func withUnnamed(l api.NewLUN, old api.LUN) api.NewLUN {
	if len(l.Initiators) == 0 && !l.Everybody {
		l.Initiators = old.Initiators
	}

	if !l.NoCHAP {
		l.CHAPUser = cmp.Or(l.CHAPUser, old.CHAPUser)
	}

	l.Paths = cmp.Or(l.Paths, old.Paths)

	return l
}

// admits reports whether the initiators of an export include a name. Upper and lower case do not matter.
func admits(initiators []string, name string) bool {
	return slices.ContainsFunc(initiators, func(i string) bool { return strings.EqualFold(i, name) })
}

// effectOfChange compares the existing export with the change request l, and describes the consequences for hosts, such
// as lost access, another CHAP user or other portals. The parameter sessions lists the iSCSI sessions of all hosts, and
// is empty if they were not queried.
func effectOfChange(old api.LUN, l api.NewLUN, sessions []api.Session) string {
	var text []string
	if lose := hostsLosingAccess(old, l, sessions); len(lose) > 0 {
		text = append(text, fmt.Sprintf("These hosts lose %s: %s.", old.Volume, strings.Join(lose, ", ")))
	}
	switch {
	case l.CHAPUser == old.CHAPUser:
	case l.CHAPUser == "":
		text = append(text, "Hosts need not prove who they are by CHAP any more.")
	default:
		text = append(text, fmt.Sprintf("Hosts lose %s unless they prove the name %s by CHAP.", old.Volume, l.CHAPUser))
	}
	if l.Paths != old.Paths && old.Paths != "" {
		text = append(text, fmt.Sprintf("Hosts must then use other addresses for %s: its paths change from %s to %s.",
			old.Volume, old.Paths, l.Paths))
	}
	if l.ReadOnly != nil && *l.ReadOnly && !old.ReadOnly {
		text = append(text, fmt.Sprintf("Hosts cannot write to %s any more.", old.Volume))
	}
	from := l.Addresses
	if from == nil {
		from = old.Addresses
	}
	if len(l.Initiators) == 0 && l.CHAPUser == "" && !isLimited(from) &&
		(len(old.Initiators) > 0 || old.CHAPUser != "" || isLimited(old.Addresses)) {
		text = append(text, "Any host may log in and write.")
	}
	return strings.Join(text, " ")
}

// hostsLosingAccess names the hosts that may use an export now, and could not after its change. Connected hosts come
// first.
func hostsLosingAccess(old api.LUN, l api.NewLUN, sessions []api.Session) (names []string) {
	if len(l.Initiators) == 0 {
		return nil
	}
	var connected []string
	for _, s := range sessions {
		if !strings.EqualFold(s.Target, old.Target) || admits(l.Initiators, s.Initiator) ||
			admits(connected, s.Initiator) {
			continue
		}
		connected = append(connected, s.Initiator)
		names = append(names, cmp.Or(s.Host, s.Machine, s.Initiator)+" (connected now)")
	}
	for _, name := range old.Initiators {
		if !admits(l.Initiators, name) && !admits(connected, name) {
			names = append(names, name)
		}
	}
	return names
}
