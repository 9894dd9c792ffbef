package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// ownerFlags say who may make files in the top folder of a share.
type ownerFlags struct {
	Owner string `help:"The user and the group of its top folder, by number; a new share has 0:0." placeholder:"UID:GID"`
	Mode  string `help:"The mode of its top folder, as for chmod; a new share has 755." placeholder:"MODE"`
}

type shareSetCmd struct {
	Share string `arg:"" help:"The share's name."`
	newClassFlag
	ownerFlags
}

func (shareSetCmd) examples() []example {
	return []example{
		{line: "pmsapp share set images --owner 1000:100 --mode 2775"},
		{line: "pmsapp share set images --class ssd"},
	}
}

func (cmd shareSetCmd) Run(e *env) error {
	more := cmd.ownerFlags != ownerFlags{}
	if !more && cmd.Class == "" {
		return usageError{error: errors.New("name what is to change: --owner, --mode or --class")}
	}
	return e.call(func(c *api.Client) error {
		if cmd.Class != "" {
			if _, err := c.Share(e.ctx, cmd.Share); err != nil { // the calls below would also accept a LUN
				return err
			}
			if !more {
				return e.setClass(c, cmd.Share, cmd.Class, false)
			}
			if err := c.Rehearse(e.ctx, api.Rehearsal{Volume: cmd.Share, Class: cmd.Class}); err != nil {
				return err
			}
		}
		s, err := c.SetShareOwner(e.ctx, cmd.Share, api.ShareOwner(cmd.ownerFlags))
		if err == nil && cmd.Class != "" {
			err = e.setClass(c, cmd.Share, cmd.Class, true)
		}
		if err != nil {
			return err
		}
		return e.show(s, func(w io.Writer) {
			fmt.Fprintf(w, "The top folder of %s belongs to %s, and has mode %s.\n", s.Name, s.Owner, s.Mode)
			for _, warning := range s.Warnings {
				fmt.Fprintf(w, "Warning: %s\n", warning)
			}
		})
	})
}

// These are the values of the flag --for, which says who will use a new share.
const (
	forHypervisors = "hypervisors"
	forPeople      = "people"
)

// modeWorldWritable is the mode of a folder in which everybody may make files, and delete only their own.
const modeWorldWritable = "1777"

// usersOfShare asks the person at the terminal who will use a new share. A script is not asked, and gets "".
func (e *env) usersOfShare() (string, error) {
	t := e.promptTerminal()
	if t == nil || e.JSON {
		return "", nil
	}
	answer, err := e.promptLine(t,
		"Hypervisors keep disks in a share as root. People make files there as themselves.\n"+
			"Is the share for hypervisors or for people? [H/p] ")
	if err != nil {
		return "", err
	}
	for _, users := range []string{forHypervisors, forPeople} {
		if strings.HasPrefix(users, strings.ToLower(answer)) {
			return users, nil
		}
	}
	return "", fmt.Errorf("%w: answer h or p, or use --for hypervisors or --for people", errDeclined)
}
