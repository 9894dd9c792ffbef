package cli

import (
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/storage/luks"
)

// encryptionCmds are the commands about encryption.
type encryptionCmds struct {
	Status  encryptionStatusCmd  `cmd:"" help:"Show what is encrypted, and who unlocks whom."`
	On      encryptionOnCmd      `cmd:"" help:"Encrypt the disks of all nodes."`
	Sheet   encryptionSheetCmd   `cmd:"" alias:"recovery-key" help:"Print the recovery sheet for the disks, or change its key."`
	Traffic encryptionTrafficCmd `cmd:"" help:"Switch the encryption of the traffic between replicas on or off."`

	GuestCompression guestCompressionCmd `cmd:"" help:"Let a full, encrypted link compress the writes and reads of guests."`
}

type encryptionStatusCmd struct {
	Check bool `help:"First test the key servers and the headers of all disks, and fail if something is wrong."`
}

// Help implements kong.HelpProvider.
func (encryptionStatusCmd) Help() string {
	return "A replica in an encrypted pool never moves back to an unencrypted pool. A new replica goes to an " +
		"unencrypted pool only if you name that pool or its class, if it belongs to a clone of a volume in that " +
		"pool, or if no encrypted pool has space.\n\n" +
		"A node restores an erased LUKS header from a copy on its system disk. A pool is lost if the header and that " +
		"copy are both destroyed. It is also lost if more than its first 5 MiB are overwritten, for example by " +
		"Proxmox' \"Wipe Disk\"."
}

func (cmd encryptionStatusCmd) Run(e *env, c *api.Client) error {
	x, err := c.Encryption(e.ctx)
	if err != nil || !cmd.Check {
		return e.showEncryption(x, err)
	}
	checked, err := c.CheckLocks(e.ctx)
	x.Disks = &checked
	if err = e.showEncryption(x, err); err == nil && len(lockProblems(x.Disks)) > 0 {
		err = errors.New("a node or a pool may stay locked when its machine starts, or is not protected")
	}
	return err
}

type encryptionTrafficCmd struct {
	Set string `arg:"" enum:"on,off" help:"on or off. Use off only if the nodes have a cable of their own."`
}

func (encryptionTrafficCmd) examples() []example {
	return []example{{line: "pmsapp encryption traffic off"}}
}

func (cmd encryptionTrafficCmd) Run(e *env) error {
	return e.call(func(c *api.Client) error { return e.showEncryption(c.EncryptTraffic(e.ctx, cmd.Set == "on")) })
}

type guestCompressionCmd struct {
	Set string `arg:"" enum:"on,off" help:"on or off."`
}

func (guestCompressionCmd) examples() []example {
	return []example{{line: "pmsapp encryption guest-compression on"}}
}

// Help implements kong.HelpProvider.
func (guestCompressionCmd) Help() string {
	return "Lengths are not encrypted. So with this setting, whoever can watch the link, and make a guest write " +
		"chosen text beside a secret again and again, may guess that secret."
}

func (cmd guestCompressionCmd) Run(e *env) error {
	return e.call(func(c *api.Client) error { return e.showEncryption(c.CompressGuests(e.ctx, cmd.Set == "on")) })
}

// showEncryption prints whether replication traffic and disks are encrypted, and how many encrypted and unencrypted
// sessions there are to each node. If err is not nil, it only returns err.
func (e *env) showEncryption(x api.Encryption, err error) error {
	if err != nil {
		return err
	}
	return e.show(x, func(w io.Writer) {
		if x.Traffic == api.TrafficOn {
			fmt.Fprintln(w, "The traffic between replicas is encrypted (TLS 1.3).")
		} else {
			fmt.Fprintln(w, "The traffic between replicas is not encrypted; pmsapp encryption traffic on changes that.")
		}
		if x.GuestCompression {
			fmt.Fprintln(w, "A full link also compresses the writes and reads of guests.")
		}
		if x.Switching {
			fmt.Fprintln(w, "The leader has not yet replaced the sessions from before the last change.")
		}
		printDiskEncryption(w, x.Disks)
		fmt.Fprintln(w)
		row(w, "SESSIONS TO", "ENCRYPTED", "PLAIN")
		for _, n := range x.Nodes {
			if n.Answered {
				row(w, n.Name, strconv.Itoa(n.Encrypted), strconv.Itoa(n.Plain))
			} else {
				row(w, n.Name, "?", "?")
			}
		}
	})
}

func printDiskEncryption(w io.Writer, d *api.DiskEncryption) {
	if d == nil {
		fmt.Fprintln(w, "pmsApp does not encrypt its disks, nor the traffic between hosts and nodes.")
		return
	}
	fmt.Fprintln(w, "The traffic between hosts and nodes is not encrypted.")
	printConversion(w, *d)
	fmt.Fprintf(w, "The recovery sheet has the key ID %s.\n", d.KeyID)
	if d.Start != "" {
		fmt.Fprintln(w, d.Start)
	}
	if d.ChangingKeys {
		fmt.Fprintln(w, "Keys are being changed, so keep any former sheet, too.")
	}
	if d.Thumbprint != "" {
		fmt.Fprintln(w, aboutThumbprint(*d))
	}
	for _, text := range append(lockProblems(d), d.Exposures...) {
		fmt.Fprintln(w, "Warning:", text)
	}
	fmt.Fprintln(w)
	row(w, "NODE", "STATE", "PLAIN POOLS", "UNLOCKED BY")
	for _, n := range d.Nodes {
		state, by := "plain", luks.DescribeUnlockers(n.Need, n.UnlockedBy)
		if n.State {
			state = "encrypted"
		}
		if !n.Bound {
			by += " (not yet)"
		}
		row(w, n.Name, state, unencryptedPools(d, n), by)
	}
}

func aboutThumbprint(d api.DiskEncryption) string {
	return fmt.Sprintf("The key server's key has the thumbprint %s. That machine must have it in /var/lib/tang.",
		escapeControls(d.Thumbprint))
}

func lockProblems(d *api.DiskEncryption) (all []string) {
	for _, n := range d.Nodes {
		all = append(all, n.Problems...)
	}
	return all
}
