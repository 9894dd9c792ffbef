package cli

import (
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type userRulesCmd struct {
	DeleteForGood string `name:"permanent-delete" help:"Who may purge volumes (delete them without the trash), and delete or reduce backups: admins, or operators (and plugins), too." enum:",admins,operators" default:"" placeholder:"WHO"`
	LockDays      *int   `help:"For how many days operators and plugins may lock a snapshot." type:"days" placeholder:"DAYS"`
}

func (userRulesCmd) examples() []example {
	return []example{{line: "pmsapp user rules --permanent-delete admins"}}
}

// Help implements kong.HelpProvider.
func (userRulesCmd) Help() string {
	return "A lock by an operator or a plugin is refused if the pool is almost full, or if it could block a " +
		"rollback, as after the warning unusual-rewrite. Operators and plugins must also leave a tenth of the limit " +
		"of snapshots free, and as many as schedules and backups need."
}

func (cmd userRulesCmd) Run(e *env, c *api.Client) error {
	var rules api.Rules
	var err error
	if cmd.DeleteForGood == "" && cmd.LockDays == nil {
		rules, err = c.Rules(e.ctx)
	} else {
		rules, err = c.SetRules(e.ctx, api.SetRules{DeleteForGood: cmd.DeleteForGood, LockDays: cmd.LockDays})
	}
	if err != nil {
		return err
	}
	return e.show(rules, func(w io.Writer) { printRules(w, rules) })
}

func printRules(w io.Writer, r api.Rules) {
	who := "only admins can; what operators and plugins delete goes to the trash"
	if r.DeleteForGood == api.ByOperators {
		who = "operators and plugins can, too"
	}
	row(w, "RULE", "IS", "MEANS")
	row(w, "--permanent-delete", r.DeleteForGood, who)
	row(w, "--lock-days", fmt.Sprint(r.LockDays), "for so many days operators and plugins can lock a snapshot")
}
