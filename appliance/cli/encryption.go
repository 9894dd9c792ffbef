package cli

import (
	"fmt"
	"io"
	"strconv"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// encryptionCmds are the commands about encryption.
type encryptionCmds struct {
	Status  encryptionStatusCmd  `cmd:"" help:"Show whether the traffic between replicas is encrypted."`
	Traffic encryptionTrafficCmd `cmd:"" help:"Switch the encryption of the traffic between replicas on or off."`
}

type encryptionStatusCmd struct{}

func (encryptionStatusCmd) Run(e *env) error {
	return e.call(func(c *api.Client) error { return e.showEncryption(c.Encryption(e.ctx)) })
}

type encryptionTrafficCmd struct {
	Set string `arg:"" enum:"on,off" help:"on or off. Use off only if the nodes have a cable of their own."`
}

func (cmd encryptionTrafficCmd) Run(e *env) error {
	return e.call(func(c *api.Client) error { return e.showEncryption(c.EncryptTraffic(e.ctx, cmd.Set == "on")) })
}

// showEncryption prints the setting, and the sessions of each node. If err is not nil, it only returns err.
func (e *env) showEncryption(x api.Encryption, err error) error {
	if err != nil {
		return err
	}
	return e.show(x, func(w io.Writer) {
		switch x.Traffic {
		case api.TrafficOn:
			fmt.Fprintln(w, "The traffic between replicas is encrypted (TLS 1.3).")
		case api.TrafficOff:
			fmt.Fprintln(w, "The traffic between replicas is not encrypted; pmsapp encryption traffic on changes that.")
		default:
			fmt.Fprintln(w, "The traffic between replicas is not encrypted until the upgrade is finished: pmsapp "+
				"cluster upgrade finish.")
		}
		if x.Switching {
			fmt.Fprintln(w, "The leader has not yet replaced the sessions from before the last change.")
		}
		fmt.Fprintln(w, "pmsApp does not encrypt its disks, nor the traffic between hosts and nodes.")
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
