package cli

import (
	"errors"
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// userCmds are the commands about users.
type userCmds struct {
	List     userListCmd     `cmd:"" help:"List the users."`
	Add      userAddCmd      `cmd:"" help:"Add a user, who logs in with a password."`
	Set      userSetCmd      `cmd:"" help:"Give a user another role."`
	Password userPasswordCmd `cmd:"" help:"Give a user another password."`
	Remove   userRemoveCmd   `cmd:"" help:"Remove a user."`
	Sessions userSessionsCmd `cmd:"" help:"Show where a user is logged in, or log the user out there."`
	Rules    userRulesCmd    `cmd:"" help:"Show or change what operators and plugins may do: purge volumes, lock snapshots."`
}

type userListCmd struct{}

func (userListCmd) Run(e *env, c *api.Client) error {
	all, err := c.Users(e.ctx)
	if err != nil {
		return err
	}
	return e.show(all, func(w io.Writer) {
		row(w, "USER", "ROLE", "NAMES")
		for _, u := range all {
			row(w, u.Name, u.Role, namesOf(u.Prefix))
		}
	})
}

// namesOf says which names a user or token may use for volumes, hosts and so on: those that begin with the given
// prefix, or all names if the prefix is empty.
func namesOf(prefix string) string {
	if prefix == "" {
		return "all"
	}
	return prefix + "..."
}

// roleFlags are the flags that say what a user, or a program with a token, may do.
type roleFlags struct {
	Role   string `required:"" help:"read-only, operator (changes volumes, shares and hosts), admin, or plugin (does that with names that begin with --prefix)." enum:"read-only,operator,admin,plugin" placeholder:"ROLE"`
	Prefix string `help:"The beginning of the names that a plugin may use." placeholder:"PREFIX"`
}

type userAddCmd struct {
	Name string `arg:"" help:"The user's name: letters, digits and . _ - @"`
	roleFlags
	PasswordFile string `help:"The file that has only the password, 12 characters at least; by default it is read from standard input, or asked for." type:"existingfile" placeholder:"FILE"`
}

func (userAddCmd) examples() []example {
	return []example{{line: "pmsapp user add anna --role operator"}}
}

func (cmd userAddCmd) Run(e *env) error {
	password, err := freshSecrets(e, "the new password", cmd.PasswordFile, 1)
	if err != nil {
		return err
	}
	return e.call(func(c *api.Client) error {
		u, err := c.AddUser(e.ctx, api.NewUser{Name: cmd.Name, Role: cmd.Role, Prefix: cmd.Prefix,
			Password: password[0]})
		if err != nil {
			return err
		}
		return e.show(u, func(w io.Writer) { fmt.Fprintf(w, "%s is a user, with the role %s.\n", u.Name, u.Role) })
	})
}

type userPasswordCmd struct {
	Name         string `arg:"" help:"The user's name."`
	Own          bool   `help:"Change one's own: the former password comes first, and no admin's token is needed."`
	PasswordFile string `help:"The file that has only the new password (with --own first the former one, then the new one); by default it is read from standard input." type:"existingfile" placeholder:"FILE"`
	codeFlag
}

func (userPasswordCmd) examples() []example {
	return []example{
		{line: "pmsapp user password anna"},
		{line: "pmsapp user password anna --own"},
	}
}

func (cmd userPasswordCmd) Run(e *env) error {
	if cmd.Own {
		return cmd.changeOwn(e)
	}
	if cmd.Code != "" {
		return errors.New("--code is only for --own")
	}
	password, err := freshSecrets(e, "the new password", cmd.PasswordFile, 1)
	if err != nil {
		return err
	}
	return e.call(func(c *api.Client) error {
		if err := c.SetPassword(e.ctx, cmd.Name, password[0]); err != nil {
			return err
		}
		return e.done("%s has another password, and has to log in again.", cmd.Name)
	})
}

// changeOwn changes the password of a user who knows the former one, and needs no admin token.
func (cmd userPasswordCmd) changeOwn(e *env) error {
	var both []string
	var err error
	if t := e.terminal(); t != nil && cmd.PasswordFile == "" {
		if both, err = e.askSecrets(t, "the former password", 1, false); err != nil {
			return err
		}
		fresh, err := e.askSecrets(t, "the new password", 1, true)
		if err != nil {
			return err
		}
		both = append(both, fresh...)
	} else if both, err = savedLines(e, "the former and the new password", cmd.PasswordFile, 2); err != nil {
		return err
	}
	return e.call(func(c *api.Client) error {
		if err := cmd.withCode(e, func(code string) error {
			_, err := c.ChangePassword(e.ctx, api.OwnPassword{New: both[1],
				User: cmd.Name, Password: both[0], Code: code})
			return err
		}); err != nil {
			return err
		}
		return e.done("%s has another password, and has to log in again everywhere.", cmd.Name)
	})
}
