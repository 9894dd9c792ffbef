package cli

import (
	"cmp"
	"fmt"
	"io"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/ownfile"
)

// auditCmds are the commands about the audit log.
type auditCmds struct {
	List   auditListCmd   `cmd:"" help:"List the newest changes and logins."`
	Export auditExportCmd `cmd:"" help:"Save the audit log as a CSV file."`
}

// auditFilterFlags select entries of the audit log.
type auditFilterFlags struct {
	Kind   string `help:"Only entries of this kind: change or login." enum:",change,login" default:"" placeholder:"KIND"`
	Failed bool   `help:"Only what has failed."`
	Search string `help:"Only entries with all these words, such as a user, an address or a volume." placeholder:"WORDS"`
	Since  string `help:"Only entries from this day on (UTC), as in 2027-01-31, or from this time on (RFC 3339)." placeholder:"DAY"`
	Until  string `help:"Only entries up to the end of this day, or up to this time." placeholder:"DAY"`
}

type auditListCmd struct {
	auditFilterFlags
	Limit  uint64 `help:"The maximum number of entries, from 1 to 10000." default:"100"`
	Before uint64 `help:"Only entries with a lower number." placeholder:"NUMBER"`
}

func (auditListCmd) examples() []example {
	return []example{{"See who has failed to log in:", "pmsapp audit list --kind login --failed"}}
}

// Help implements kong.HelpProvider.
func (auditListCmd) Help() string {
	return "The result of a failure is the error's code, such as \"token\" for a wrong password. The result " +
		"\"unfinished\" means that it is unknown whether a change took effect, or that a login was waiting for its " +
		"second factor. Repeated logins, failures and downloads can share one entry.\n\n" +
		"One program can push the changes of other programs out of the log. The list says when entries were dropped."
}

func (cmd auditListCmd) Run(e *env, c *api.Client) error {
	log, err := c.AuditLog(e.ctx, api.AuditQuery{AuditFilter: api.AuditFilter(cmd.auditFilterFlags),
		Before: cmd.Before, Limit: cmd.Limit})
	if err != nil {
		return err
	}
	err = e.show(log, func(w io.Writer) {
		row(w, "NUMBER", "TIME", "WHO", "FROM", "RESULT", "WHAT")
		for i := range log.Entries {
			r := log.Entries[len(log.Entries)-1-i]
			what := r.Action
			if r.Count > 1 {
				what += fmt.Sprintf(" (%d times since %s)", r.Count, r.First.Local().Format(time.DateTime))
			}
			row(w, fmt.Sprint(r.Number), r.Time.Local().Format(time.DateTime), cmp.Or(r.Who, "somebody"), r.From,
				auditResult(r, widthOf(e.Out) > 0), what)
		}
	})
	if log.More && !e.JSON {
		fmt.Fprintf(e.Err, "There are older entries: add --before %d.\n", log.Entries[len(log.Entries)-1].Number)
	}
	noteEvictions(e, log)
	return err
}

// auditResult returns the column RESULT of an entry. Scripts get the code of an error. At a terminal the code `token`
// is left out, because it also stands for a wrong password or a wrong second factor.
func auditResult(r api.AuditRecord, isTerminal bool) string {
	switch {
	case !r.Failed():
		return r.Result
	case isTerminal && r.Result == api.ErrToken.Code:
		return "refused"
	}

	return "failed: " + r.Result
}

// noteEvictions says which parts of the audit log have lost their oldest entries.
func noteEvictions(e *env, log api.AuditLog) {
	for _, c := range log.Categories {
		if !c.EvictedUntil.IsZero() && !e.JSON {
			fmt.Fprintf(e.Err, "The %s are complete only since %s. The journals of the nodes may have older ones.\n",
				c.Title, c.EvictedUntil.Local().Format(time.DateTime))
		}
	}
}

type auditExportCmd struct {
	File string `arg:"" help:"Where to write it; - is standard output."`
	auditFilterFlags
}

func (auditExportCmd) examples() []example {
	return []example{{line: "pmsapp audit export audit-2027.csv --since 2027-01-01 --until 2027-12-31"}}
}

// Help implements kong.HelpProvider.
func (auditExportCmd) Help() string {
	return "Times are in UTC. An entry can stand for several repeats: \"count\" says how many there were between " +
		"\"first\" and \"time\"."
}

func (cmd auditExportCmd) Run(e *env, c *api.Client) error {
	log, err := c.AuditLog(e.ctx, api.AuditQuery{Limit: 1})
	if err != nil {
		return err
	}
	b, err := c.AuditCSV(e.ctx, api.AuditFilter(cmd.auditFilterFlags))
	if err != nil {
		return err
	}
	noteEvictions(e, log)
	if cmd.File == "-" {
		_, err := e.Out.Write(b)
		return err
	}
	if err := ownfile.Replace(cmd.File, b); err != nil {
		return fmt.Errorf("writing %s: %w", cmd.File, err)
	}
	return e.done("%s has the audit log.", cmd.File)
}
