package cli

import (
	"cmp"
	"fmt"
	"strconv"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/setup"
)

// poolFlag is the flag --pool of init and join.
type poolFlag struct {
	Pool []string `sep:"none" help:"A blank disk or a directory; repeat it for several." type:"path" placeholder:"PATH"`
}

// agreeOnPlan completes and checks the plan for this machine, and shows it. A person is asked to agree. It returns the
// configuration that the node will have, and changes nothing.
func (e *env) agreeOnPlan(p *setup.Plan) (config.Config, error) {
	survey, c, err := setup.Look(e.ctx, e.Config)
	if err == nil {
		err = survey.Complete(p, e.chooser())
	}
	if err != nil {
		return c, err
	}

	c, found, err := setup.Check(e.ctx, e.Config, *p)
	if err := cmp.Or(err, setup.Refusal(found)); err != nil {
		return c, err
	}

	e.printLines(p.Describe(found)...)

	if err := e.acceptPools(c.Pools); err != nil {
		return c, err
	}

	return c, e.confirm("Go on?", func() (string, error) { return "This is written to " + e.Config + ".", nil })
}

// printLines prints text that may come from disks or from other machines on standard error.
func (e *env) printLines(lines ...string) {
	for _, line := range lines {
		e.printNotice(escapeControls(line))
	}
}

// chooser returns the function that lets a person choose by a number, or nil if nobody can be asked.
func (e *env) chooser() setup.Chooser {
	if !e.mayAsk() {
		return nil
	}

	return func(question string, options []string) (int, error) {
		e.printLines(question)
		for i, option := range options {
			e.printLines(fmt.Sprintf("  %d  %s", i+1, option))
		}

		answer, err := e.promptLine(e.In, "Type its number: ")
		number, _ := strconv.Atoi(answer)
		if number < 1 || number > len(options) {
			return 0, cmp.Or(err, fmt.Errorf("%w: type a number from 1 to %d", errDeclined, len(options)))
		}

		return number - 1, nil
	}
}

// mayAsk reports whether a person reads the command's output and can be asked.
func (e *env) mayAsk() bool {
	return e.promptTerminal() != nil && widthOf(e.Out) > 0 && !e.JSON && !e.Yes
}
