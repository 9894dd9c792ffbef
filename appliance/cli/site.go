package cli

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/sitefile"
)

// siteCmds are the commands for the file that has the configuration of a whole site.
type siteCmds struct {
	Export siteExportCmd `cmd:"" help:"Print the configuration of the site as a YAML file, without secrets."`
	Diff   siteDiffCmd   `cmd:"" help:"Show what site apply would do. The exit status is 3 if the cluster differs from the file."`
	Apply  siteApplyCmd  `cmd:"" help:"Create and change what a file describes. Nothing is deleted."`
}

type siteExportCmd struct{}

func (siteExportCmd) examples() []example {
	return []example{{"Print the file of this site:", "pmsapp site export"}}
}

func (siteExportCmd) Run(e *env) error {
	site, err := e.describeSite()
	if err != nil {
		return err
	}

	for _, section := range site.Withheld {
		fmt.Fprintf(e.Err, "Warning: %s are left out, because only admins may read them\n", escapeControls(section))
	}

	if e.JSON {
		return writeJSON(e.Out, site)
	}

	file, err := sitefile.Write(site)
	if err != nil {
		return err
	}

	_, err = e.Out.Write(file)
	return err
}

// describeSite returns the exact texts of the site, so the caller must escape what it prints.
func (e env) describeSite() (site api.SiteDescription, err error) {
	isJSON, unescaped := e.JSON, *e.globals
	unescaped.JSON = true
	e.globals = &unescaped

	err = e.call(func(c *api.Client) error {
		site, err = c.Site(e.ctx)
		return err
	})

	var refusal *api.Error
	if errors.As(err, &refusal) && !isJSON {
		refusal.Message, refusal.Hint = escapeControls(refusal.Message), escapeControls(refusal.Hint)
	}

	return site, err
}

type siteDiffCmd struct {
	File  string `arg:"" help:"The file of the site."`
	Exact bool   `help:"Also count as a difference what the cluster has, and the file lacks."`
}

func (siteDiffCmd) examples() []example {
	return []example{{"Compare the cluster with a file:", "pmsapp site diff site.yaml"}}
}

// errDifferent ends site diff with its own exit status, and is not printed.
var errDifferent = errors.New("the cluster differs from the file")

func (cmd siteDiffCmd) Run(e *env) error {
	plan, err := e.planSite(cmd.File)
	if err != nil {
		return err
	}

	for _, s := range plan.Steps {
		if s.Result != sitefile.Unchanged {
			e.printSiteStep(s)
		}
	}

	if err := e.printSiteSummary(plan, "%d to create, %d to change, %d unchanged, %d refused.\n"); err != nil {
		return err
	}

	for _, s := range plan.Steps {
		if s.Error != nil && errors.Is(s.Error, api.ErrRole) {
			return fmt.Errorf("the comparison is not complete: %w", s.Error)
		}
	}

	if plan.Count(sitefile.Unchanged) < len(plan.Steps) || cmd.Exact && len(plan.Extras) > 0 {
		return errDifferent
	}

	return nil
}

type siteApplyCmd struct {
	File string `arg:"" help:"The file of the site."`
}

func (siteApplyCmd) examples() []example {
	return []example{{"Give the cluster what a file describes:", "pmsapp site apply site.yaml"}}
}

// Help implements kong.HelpProvider.
func (siteApplyCmd) Help() string {
	return "The file has the sections settings, timeouts, address_groups, hosts, host_timeouts, volumes, shares, " +
		"repositories, schedules, receivers and users. A volume has an export or maps, and a share has rules. " +
		"pmsapp site export shows the keys, and so does the error for an unknown one. Nothing is applied from a " +
		"file with a mistake.\n\n" +
		"Each step is created, changed, unchanged or refused. After a refused step, the steps that do not depend " +
		"on it go on, and the exit status is 1. A file never reduces a size or a number of replicas, and does not " +
		"change an existing map.\n\n" +
		"A key that ends in _file names a file with a secret, relative to the site's file. That file may be " +
		"missing if the cluster has the secret. Passwords and passphrases only serve the creation.\n\n" +
		"Without passphrase_file, a new repository is created: print its recovery sheet with pmsapp repository " +
		"show NAME --sheet. With it, an existing one is added, which schedules can use after pmsapp repository " +
		"take-over. A schedule for the volumes of a plugin is refused until one of them exists."
}

func (cmd siteApplyCmd) Run(e *env) error {
	plan, err := e.planSite(cmd.File)
	if err != nil {
		return err
	}

	err = e.call(func(c *api.Client) error {
		confirm := c.Confirm
		c.Confirm = func(refusal *api.Error) error {
			if confirm(refusal) != nil {
				return refusal // A no refuses only this step.
			}
			return nil
		}

		failure := plan.Apply(e.ctx, c, e.printSiteStep)

		return errors.Join(failure, e.printSiteSummary(plan, "%d created, %d changed, %d unchanged, %d refused.\n"))
	})

	if refused := plan.Count(sitefile.Refused); err == nil && refused > 0 {
		return fmt.Errorf("%s refused: fix that, and repeat the command", plural(refused, "step"))
	}

	return err
}

// planSite compares the cluster with a file. Files with secrets are relative to the folder of that file.
func (e *env) planSite(name string) (*sitefile.Plan, error) {
	text, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer text.Close()

	file, err := sitefile.Read(text)
	if err != nil {
		return nil, inSiteFile(name, err)
	}

	site, err := e.describeSite()
	if err != nil {
		return nil, err
	}

	plan, err := file.Compare(site, func(field, secretFile string) (string, error) {
		if !filepath.IsAbs(secretFile) {
			secretFile = filepath.Join(filepath.Dir(name), secretFile)
		}

		return e.readSiteSecret(field, secretFile)
	})
	if err != nil {
		return nil, inSiteFile(name, err)
	}

	return plan, nil
}

// inSiteFile puts the name of a file before each line of an error.
func inSiteFile(name string, err error) error {
	lines := strings.Split(err.Error(), "\n")
	for i, line := range lines {
		lines[i] = escapeControls(name + ": " + line)
	}

	return errors.New(strings.Join(lines, "\n"))
}

// readSiteSecret reads a secret as the single command does.
func (e *env) readSiteSecret(field, file string) (string, error) {
	switch field {
	case "passphrase":
		return passphraseIn(e, file)
	case "private_key":
		return readPrivateKey(e, file)
	}

	var lines []string
	var err error
	if field == "chap_secret" || field == "mutual_secret" {
		lines, err = chapSecrets(e, file, 1)
	} else {
		lines, err = savedLines(e, "the secret", file, 1)
	}

	switch {
	case err != nil:
		return "", err
	case lines[0] == "":
		return "", fmt.Errorf("the first line of %s is empty", file)
	}

	return lines[0], nil
}

func (e *env) printSiteStep(s sitefile.Step) {
	if e.JSON {
		return
	}

	fmt.Fprintf(e.Out, "%-9s  %s\n", s.Result, escapeControls(strings.TrimSpace(s.Kind+" "+s.Name)))

	var details []string
	for _, c := range s.Changes {
		details = append(details, fmt.Sprintf("%s: %s%s", c.Key, strings.TrimPrefix(c.From+" -> ", " -> "), c.To))
	}
	if s.Error != nil {
		details = append(details, s.Error.Error())
	}

	for _, line := range details {
		fmt.Fprintf(e.Out, "%13s%s\n", "", escapeControls(line))
	}
}

// printSiteSummary prints what follows the steps. The format takes the counts of the four results.
func (e *env) printSiteSummary(plan *sitefile.Plan, format string) error {
	if e.JSON {
		return writeJSON(e.Out, plan)
	}

	for _, x := range plan.Extras {
		name := strings.TrimSpace(x.Kind + " " + x.Name)
		fmt.Fprintf(e.Out, "Not in the file: %s\n", escapeControls(strings.TrimSuffix(name+": "+x.Key, ": ")))
	}

	for _, note := range plan.Notes {
		fmt.Fprintln(e.Err, "Note:", escapeControls(note))
	}

	_, err := fmt.Fprintf(e.Out, format, plan.Count(sitefile.Created), plan.Count(sitefile.Changed),
		plan.Count(sitefile.Unchanged), plan.Count(sitefile.Refused))

	return err
}
