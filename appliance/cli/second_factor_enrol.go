package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type secondFactorEnrolCmd struct {
	Name string `arg:"" help:"Your user name."`
	loginFlags
}

func (secondFactorEnrolCmd) examples() []example {
	return []example{{line: "pmsapp second-factor enrol anna"}}
}

// recoveryCodes is the result of the command `pmsapp second-factor enrol`. It omits the token of the new session.
type recoveryCodes struct {
	Codes []string `json:"recovery_codes"`
}

// Help implements kong.HelpProvider.
func (secondFactorEnrolCmd) Help() string {
	return "After five wrong codes of an authenticator app, the wait doubles each time, up to an hour. A recovery " +
		"code or a new password ends the wait."
}

func (cmd secondFactorEnrolCmd) Run(e *env) error {
	password, err := secretLines(e, "the password", cmd.PasswordFile, 1)
	if err != nil {
		return err
	}
	return e.call(func(c *api.Client) error {
		key, err := c.NewTOTPKey(e.ctx, api.KeyRequest{User: cmd.Name, Password: password[0]})
		if err != nil {
			return err
		}
		if e.promptTerminal() != nil {
			fmt.Fprint(e.Err, "Scan this with an authenticator app, or type the key into it.\n", drawQRCode(key.QR))
		}
		fmt.Fprintf(e.Err, "Key: %s\n", escapeControls(key.Key))
		done, err := cmd.confirm(e, c, api.Enrolment{User: cmd.Name, Password: password[0],
			Key: key.Key})
		if err != nil {
			return err
		}
		return e.show(recoveryCodes{done.RecoveryCodes}, func(w io.Writer) {
			fmt.Fprintf(w, "%s has a second factor, and has to log in again everywhere.\n", cmd.Name)
			fmt.Fprintln(w,
				"Save these recovery codes, which are not shown again. Each works once in place of the app.")
			fmt.Fprintln(w, strings.Join(done.RecoveryCodes, "\n"))
		})
	})
}

// confirm asks for a code of the new key, and enrols the user with it. After a typing error it asks a person again,
// who would otherwise have to scan another key.
func (cmd secondFactorEnrolCmd) confirm(e *env, c *api.Client, wanted api.Enrolment) (done api.Enrolled, err error) {
	for {
		if wanted.NewCode, err = e.promptLine(e.In, "Code that the app shows for this key: "); err != nil {
			return done, err
		}
		if wanted.NewCode == "" {
			return done, errors.New("no code was given, so nothing was changed")
		}
		err = cmd.withCode(e, func(code string) (err error) {
			wanted.Code = code
			done, err = c.Enrol(e.ctx, wanted)
			return err
		})
		var refused *api.Error
		if !errors.As(err, &refused) || refused.Field != "new_code" || e.promptTerminal() == nil {
			return done, err
		}
		fmt.Fprintln(e.Err, escapeControls(err.Error()))
	}
}

// drawQRCode draws the rows of a QR code with half blocks, two rows on each line. It sets black on white, because many
// apps cannot read the inverted code that a dark terminal would show.
func drawQRCode(rows []string) string {
	var out strings.Builder
	dark := func(x, y int) int {
		if y < len(rows) && x < len(rows[y]) && rows[y][x] == '1' {
			return 1
		}
		return 0
	}
	for y := 0; y < len(rows); y += 2 {
		out.WriteString("\x1b[30;107m")
		for x := range len(rows[y]) {
			out.WriteRune([]rune(" ▄▀█")[2*dark(x, y)+dark(x, y+1)])
		}
		out.WriteString("\x1b[0m\n")
	}
	return out.String()
}
