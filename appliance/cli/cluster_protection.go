package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type protectionCmd struct {
	Decline *string `name:"dismiss" help:"Dismiss an item of the checklist, for example because another program makes the backups." xor:"item" placeholder:"ITEM"`
	Want    *string `name:"undismiss" help:"Let a dismissed item count again." xor:"item" placeholder:"ITEM"`
}

func (protectionCmd) examples() []example {
	return []example{{line: "pmsapp cluster protection --dismiss backups"}}
}

// Help implements kong.HelpProvider.
func (protectionCmd) Help() string {
	return "The checklist's item for backups is done when every volume is in a complete backup run, and you have " +
		"confirmed the recovery sheet of that run's repository, which must not be on a pool's disk. The item for " +
		"notifications is done when the last message was delivered."
}

func (cmd protectionCmd) Run(e *env, c *api.Client) error {
	if item := cmp.Or(cmd.Decline, cmd.Want); item != nil {
		if err := c.DeclineProtection(e.ctx, *item, cmd.Decline != nil); err != nil {
			return err
		}
	}
	s, err := c.Status(e.ctx, false)
	if err != nil {
		return err
	}
	p := s.Protection
	if p == nil {
		return errors.New("the checklist is not known, because there is no leader")
	}
	return e.show(p, func(w io.Writer) {
		fmt.Fprintf(w, "Protection: %d of %d.\n\n", p.Done, p.Of)
		for _, x := range p.Items {
			fmt.Fprintf(w, "%-8s  %-13s  %s\n", x.State, x.Name, x.Text)
			if x.State == api.ItemOpen {
				fmt.Fprintf(w, "%25s%s\n", "", x.Command)
			}
		}
		for _, x := range p.Recommended { // print the state later, because scripts grep for it at line start
			fmt.Fprintf(w, "\nRecommended: %s (%s). %s\n", x.Name, x.State, x.Text)
			if x.State == api.ItemOpen {
				fmt.Fprintf(w, "    %s\n", x.Command)
			}
		}
	})
}

// showProtection prints the summary of the data protection checklist for `pmsapp status`.
func showProtection(w io.Writer, p *api.Protection) {
	if p == nil {
		return
	}
	by := map[string][]string{}
	for _, x := range p.Items {
		by[x.State] = append(by[x.State], x.Name)
	}
	fmt.Fprintf(w, "Protection: %d of %d.", p.Done, p.Of)
	if names := by[api.ItemDeclined]; names != nil {
		fmt.Fprintf(w, " Dismissed: %s.", strings.Join(names, ", "))
	}
	if names := by[api.ItemOpen]; names != nil {
		fmt.Fprintf(w, " To do: %s (pmsapp cluster protection).", strings.Join(names, ", "))
	}
	fmt.Fprintln(w)
	for _, x := range p.Recommended {
		if x.State == api.ItemOpen {
			fmt.Fprintf(w, "Recommended: %s (pmsapp cluster protection).\n", x.Name)
		}
	}
}
