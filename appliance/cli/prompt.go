package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"golang.org/x/term"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/textfile"
)

// terminal returns standard input if it is a terminal, and nil if it is a pipe or a file.
func (e *env) terminal() *os.File {
	f, ok := e.In.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		return nil
	}
	return f
}

// promptTerminal returns the terminal of a person who can see a question and answer it, or nil if there is none.
// Standard error must be a terminal, too: a script that somebody starts by hand has a terminal as its input, but may
// capture what commands print.
func (e *env) promptTerminal() *os.File {
	if f, ok := e.Err.(*os.File); !ok || !term.IsTerminal(int(f.Fd())) {
		return nil
	}
	return e.terminal()
}

// askSecrets prompts the user at the terminal for n secrets, with echo turned off. The parameter what is the name of
// the secrets in prompts and errors. If the parameter fresh is set, the secrets are new, so each must be typed twice to
// catch a typing error.
func (e *env) askSecrets(t *os.File, what string, n int, fresh bool) ([]string, error) {
	var all []string
	for i := range n {
		prompt := promptFor(what)
		if n > 1 {
			prompt = fmt.Sprintf("%s, %d of %d", prompt, i+1, n)
		}
		secret, err := e.askHidden(t, prompt+": ")
		if err != nil {
			return nil, err
		}
		if secret == "" {
			return nil, fmt.Errorf("%s is needed, but nothing was typed", what)
		}
		if fresh {
			again, err := e.askHidden(t, "The same again: ")
			if err != nil {
				return nil, err
			}
			if again != secret {
				return nil, errors.New("the two entries differ, so nothing was changed: begin again")
			}
		}
		clean, err := textfile.Line(secret)
		if err != nil {
			fmt.Fprintf(e.Err, "Note: %s: %v; it is left out\n", what, err)
		}
		all = append(all, clean)
	}
	return all, nil
}

// promptFor turns a name such as "the password" into the beginning of a prompt.
func promptFor(what string) string { return humanize.Capital(strings.TrimPrefix(what, "the ")) }

// askHidden reads a line with the terminal's echo turned off.
func (e *env) askHidden(t *os.File, prompt string) (string, error) {
	return e.askHiddenWith(t, prompt, term.ReadPassword)
}

// askHiddenWith prompts, and calls a function that reads with the echo turned off. If the command is interrupted,
// askHiddenWith restores the echo before it returns.
func (e *env) askHiddenWith(t *os.File, prompt string, read func(fd int) ([]byte, error)) (string, error) {
	fd := int(t.Fd())
	before, err := term.GetState(fd)
	if err != nil {
		return "", err
	}
	type typed struct {
		text []byte
		err  error
	}
	end := make(chan typed, 1)
	fmt.Fprint(e.Err, prompt)
	defer fmt.Fprintln(e.Err)
	go func() { // ends when a line has been typed, or with the process
		text, err := read(fd)
		end <- typed{text, err}
	}()
	select {
	case line := <-end:
		if line.err != nil {
			return "", fmt.Errorf("reading what is typed: %w", line.err)
		}
		return string(line.text), nil
	case <-e.ctx.Done():
		return "", errors.Join(interrupted{}, term.Restore(fd, before))
	}
}

// interrupted is the error of a prompt that was interrupted, as by Ctrl-C, before it was answered. Its text says that
// nothing was done, because commands prompt before they change anything. It matches context.Canceled in errors.Is.
type interrupted struct{}

func (interrupted) Error() string { return "interrupted: nothing was done" }

// Is makes errors.Is treat an interrupted prompt as context.Canceled.
func (interrupted) Is(target error) bool { return target == context.Canceled }

// askYesNo asks the person at the terminal a question, and reports whether the answer is yes. Any other answer means
// no.
func (e *env) askYesNo(t *os.File, question string) (bool, error) {
	answer, err := e.promptLine(t, question+" [y/N] ")
	answer = strings.ToLower(answer)
	return answer == "y" || answer == "yes", err
}

// promptLine prints a question, and returns the line that is the answer to it, without blanks at its ends. If the
// command is interrupted before the answer, it returns an error of the type interrupted.
func (e *env) promptLine(in io.Reader, question string) (string, error) {
	fmt.Fprint(e.Err, question)
	type typed struct {
		line string
		err  error
	}
	end := make(chan typed, 1)
	go func() { // ends when a line has been typed, or with the process
		line, err := bufio.NewReader(io.LimitReader(in, 4096)).ReadString('\n')
		end <- typed{line, err}
	}()
	select {
	case got := <-end:
		if got.err != nil && !errors.Is(got.err, io.EOF) {
			return "", fmt.Errorf("reading the answer: %w", got.err)
		}
		return strings.TrimSpace(got.line), nil
	case <-e.ctx.Done():
		fmt.Fprintln(e.Err)
		return "", interrupted{}
	}
}

// errDeclined is returned when the person at the terminal does not agree.
var errDeclined = errors.New("nothing was done")

// confirmIrreversible asks for confirmation of something that nobody can undo. A person at a terminal is asked the
// question; a script must have given --yes. The parameter effect says what will happen, as the beginning of a sentence:
// "purging vm1 destroys its data". The optional callback check runs before the prompt. If it fails, for example because
// a name does not exist, its error is returned without a prompt.
func (e *env) confirmIrreversible(effect, question string, check func() error) error {
	if !e.Yes && e.promptTerminal() == nil {
		return fmt.Errorf("%s: use --yes if that is what you want", effect)
	}
	return e.confirm(question, func() (string, error) {
		if check != nil {
			if err := check(); err != nil {
				return "", err
			}
		}
		return humanize.Capital(effect) + ".", nil
	})
}

// confirmReduction is confirmIrreversible for a command that gives up backups or recovery points. The acceptance of
// that harm answers the question, too. A purge must not use it.
func (e *env) confirmReduction(effect, question string) error {
	switch {
	case slices.Contains(e.Accept, api.ReducesProtection):
		return nil
	case !e.Yes && e.promptTerminal() == nil:
		return fmt.Errorf("%s: use --yes if that is what you want, or --accept %s", effect, api.ReducesProtection)
	}

	return e.confirmIrreversible(effect, question, nil)
}

// confirm shows a person the plan of a command, or what it deletes, and returns errDeclined unless the answer is yes.
// It asks nothing with --yes, in a script, or if the callback returns no text. So it must never guard against a harm,
// which the leader judges for all clients (confirmHarms).
func (e *env) confirm(question string, describe func() (string, error)) error {
	t := e.promptTerminal()
	if e.Yes || t == nil {
		return nil
	}

	text, err := describe()
	if err != nil || text == "" {
		return err
	}

	err = e.askToGoOn(t, text+"\n"+question)
	e.hasConfirmed = err == nil

	return err
}

// confirmHarms shows a person the harms for which the leader has refused a call. It returns nil if they are accepted,
// and the refusal if nobody can be asked.
func (e *env) confirmHarms(refusal *api.Error) error {
	t := e.promptTerminal()
	if t == nil {
		return e.withAcceptHint(refusal)
	}

	if e.hasConfirmed && slices.Equal(api.KindsOf(refusal.Harms), []api.HarmKind{api.ReducesProtection}) {
		return nil // The person has just agreed to what the command gives up.
	}

	var text strings.Builder
	for _, h := range refusal.Harms {
		fmt.Fprintf(&text, "Warning: %s.\n", escapeControls(h.Text))
	}

	if text.String() == e.acceptedHarms { // An import meets the same harm at its beginning and at its end.
		return nil
	}

	if err := e.askToGoOn(t, text.String()+"Go on all the same?"); err != nil {
		return err
	}

	e.acceptedHarms = text.String()

	return nil
}

// withAcceptHint replaces the leader's hint, which is about a header, by the option that this command needs.
func (e *env) withAcceptHint(refusal *api.Error) error {
	var kinds []string
	for _, kind := range api.HarmKinds() {
		if slices.Contains(e.Accept, kind) || slices.Contains(api.KindsOf(refusal.Harms), kind) {
			kinds = append(kinds, string(kind))
		}
	}

	refusal.Hint = "nothing was changed; to accept that, use --accept " + strings.Join(kinds, ",") +
		", or --yes for every harm"

	return refusal
}

func (e *env) askToGoOn(t *os.File, question string) error {
	isSure, err := e.askYesNo(t, question)
	if err == nil && !isSure {
		return errDeclined
	}

	return err
}
