package cli

import (
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// secondFactorCmds are the commands about the codes that users need besides their passwords.
type secondFactorCmds struct {
	List    secondFactorListCmd    `cmd:"" help:"Show which users have a second factor, and whether it is required."`
	Enrol   secondFactorEnrolCmd   `cmd:"" alias:"enroll" help:"Set up your own second factor, or replace it, and get new recovery codes."`
	Remove  secondFactorRemoveCmd  `cmd:"" help:"Remove the second factor of a user, for example after a phone was lost."`
	Require secondFactorRequireCmd `cmd:"" help:"Require a second factor of all users, or make it optional."`
}

type secondFactorListCmd struct{}

// secondFactors is the result of the command `pmsapp second-factor list`.
type secondFactors struct {
	Required bool       `json:"required"`
	Users    []api.User `json:"users"`
}

func (secondFactorListCmd) Run(e *env, c *api.Client) error {
	rule, err := c.SecondFactor(e.ctx)
	if err != nil {
		return err
	}
	all, err := c.Users(e.ctx)
	if err != nil {
		return err
	}
	return e.show(secondFactors{rule.Required, all}, func(w io.Writer) {
		row(w, "USER", "SECOND FACTOR", "RECOVERY CODES")
		for _, u := range all {
			if u.SecondFactor {
				row(w, u.Name, "yes", strconv.Itoa(u.RecoveryCodes))
			} else {
				row(w, u.Name, "no", "")
			}
		}
		printRequirement(w, rule)
	})
}

func printRequirement(w io.Writer, rule api.SecondFactor) {
	if rule.Required {
		fmt.Fprintln(w, "A second factor is required. Users without one have to set it up at their next login.")
	} else {
		fmt.Fprintln(w, "A second factor is optional.")
	}
}

type secondFactorRequireCmd struct {
	State string `arg:"" enum:"on,off" help:"on or off."`
}

func (secondFactorRequireCmd) examples() []example {
	return []example{{line: "pmsapp second-factor require on"}}
}

func (cmd secondFactorRequireCmd) Run(e *env, c *api.Client) error {
	rule, err := c.RequireSecondFactor(e.ctx, cmd.State == "on")
	if err != nil {
		return err
	}
	return e.show(rule, func(w io.Writer) { printRequirement(w, rule) })
}

type secondFactorRemoveCmd struct {
	Name string `arg:"" help:"The user's name."`
	Own  bool   `help:"Remove your own, by your password and a code; no admin's token is needed."`
	loginFlags
}

func (secondFactorRemoveCmd) examples() []example {
	return []example{
		{"Let a user who has lost the app and the recovery codes in again:", "pmsapp second-factor remove anna"},
	}
}

func (cmd secondFactorRemoveCmd) Run(e *env) error {
	if !cmd.Own && cmd.loginFlags != (loginFlags{}) {
		return errors.New("--password-file and --code are only for --own")
	}
	return e.call(func(c *api.Client) error {
		if err := cmd.remove(e, c); err != nil {
			return err
		}
		return e.done("%s has no second factor now.", cmd.Name)
	})
}

func (cmd secondFactorRemoveCmd) remove(e *env, c *api.Client) error {
	if cmd.Own {
		password, err := secretLines(e, "the password", cmd.PasswordFile, 1)
		if err != nil {
			return err
		}
		return cmd.withCode(e, func(code string) error {
			_, err := c.Unenrol(e.ctx, api.Login{User: cmd.Name, Password: password[0], Code: code})
			return err
		})
	}
	return c.RemoveSecondFactor(e.ctx, cmd.Name)
}

// loginFlags are the flags of a command that users authenticate by their own password.
type loginFlags struct {
	PasswordFile string `help:"The file that has only your password; by default it is read from standard input, or asked for." type:"existingfile" placeholder:"FILE"`
	codeFlag
}

// codeFlag is the flag by which a user proves the second factor.
type codeFlag struct {
	Code string `help:"The code of your present authenticator app, or a recovery code; a terminal asks if one is needed." placeholder:"CODE"`
}

// withCode makes a call with the code of the flag. If the cluster needs a code and got none, it asks the person at the
// terminal, and makes the call again.
func (f codeFlag) withCode(e *env, call func(code string) error) error {
	err := call(f.Code)
	var refused *api.Error
	if !errors.As(err, &refused) || refused.Reason != api.ReasonCodeNeeded {
		return err
	}
	t := e.promptTerminal()
	if t == nil {
		return fmt.Errorf("--code is missing: %w", err)
	}
	code, err := e.askHidden(t, "Code of your present authenticator app, or a recovery code: ")
	if err != nil {
		return err
	}
	return call(code)
}
