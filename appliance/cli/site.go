package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/sitefile"
)

// siteCmds are the commands for the file that has the configuration of a whole site.
type siteCmds struct {
	Export siteExportCmd `cmd:"" help:"Print the configuration of the site as a YAML file, without secrets."`
	Diff   siteDiffCmd   `cmd:"" help:"Show what site apply would do. The exit status is 3 if the cluster differs from the file."`
	Apply  siteApplyCmd  `cmd:"" help:"Give the cluster what a file describes. No data is deleted."`
}

type siteExportCmd struct{}

func (siteExportCmd) Run(e *env) error {
	site, err := e.describeSite()
	if err != nil {
		return err
	}

	for _, section := range site.Withheld {
		fmt.Fprintf(e.Err, "Warning: %s are left out, because only admins may read them\n", escapeControls(section))
	}

	for _, o := range site.Unknown {
		fmt.Fprintf(e.Err, "Warning: %s is offline, so its size and reserve are left out\n",
			escapeControls(strings.Join(o.Path, ": ")))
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
	return []example{{line: "pmsapp site diff site.yaml"}}
}

// Help implements kong.HelpProvider.
func (siteDiffCmd) Help() string {
	return "The leader rehearses each step against the present state, and changes nothing. A step is shown as " +
		"refused if site apply would be refused with the same token, --yes and --accept. A step that depends on an " +
		"earlier one, or on an outside server, is shown as not judged."
}

// errDifferent ends site diff with its own exit status, and is not printed.
var errDifferent = errors.New("the cluster differs from the file")

func (cmd siteDiffCmd) Run(e *env) error {
	file, err := readSiteFile(cmd.File)
	if err != nil {
		return err
	}

	if cmd.Exact {
		_ = file.MakeExact() // Without a format number, what the file lacks is only listed.
	}

	plan, err := e.planSite(cmd.File, file)
	if err != nil {
		return err
	}

	var incomplete error
	for _, s := range plan.Steps {
		if s.Error != nil && errors.Is(s.Error, api.ErrRole) {
			incomplete = fmt.Errorf("the comparison is not complete: %w", s.Error)
		}
	}

	if err := e.call(func(c *api.Client) error { return plan.Rehearse(e.ctx, c) }); err != nil {
		return err
	}

	for _, s := range plan.Steps {
		e.printSiteStep(s)
	}

	if err := cmp.Or(e.printSiteSummary(plan, "to create", "to change", "to remove"), incomplete); err != nil {
		return err
	}

	isDifference := func(x sitefile.Extra) bool { return x.IsSurplus || cmd.Exact }
	if plan.Count(sitefile.Unchanged) < len(plan.Steps) || slices.ContainsFunc(plan.Extras, isDifference) {
		return errDifferent
	}

	return nil
}

type siteApplyCmd struct {
	File  string `arg:"" help:"The file of the site."`
	Exact bool   `help:"Also remove the access and the settings that the sections of the file lack."`
}

func (siteApplyCmd) examples() []example {
	return []example{{line: "pmsapp site apply site.yaml"}}
}

// Help implements kong.HelpProvider.
func (siteApplyCmd) Help() string {
	return "pmsapp site export shows the sections and their keys, and so does the error for an unknown one. " +
		"Nothing is applied from a file with a mistake. A key that is left out stays as it is, none removes a " +
		"value, and default resets a timeout. Write !!str none for that text. Sections that begin with x- are " +
		"ignored, and may have anchors.\n\n" +
		"Each step is created, changed, removed, unchanged or refused. After a refused step, the steps that do not " +
		"depend on it go on, and the exit status is 1. A file without the line format: 1 removes no object. No file " +
		"removes a volume, a share, a repository, an address of the cluster, what a plugin manages, the last admin " +
		"or a user with tokens. None reduces a size or a number of replicas, or changes a LUN number.\n\n" +
		"A key that ends in _file names a file with a secret, relative to the site's file. That file may be " +
		"missing if the cluster has the secret. Passwords and passphrases only serve the creation.\n\n" +
		"Without passphrase_file, a new repository is created: print its recovery sheet with pmsapp repository " +
		"show NAME --sheet. With it, an existing one is added, which schedules can use after pmsapp repository " +
		"take-over. A schedule for the volumes of a plugin is refused until one of them exists."
}

func (cmd siteApplyCmd) Run(e *env) error {
	file, err := readSiteFile(cmd.File)
	if err != nil {
		return err
	}

	if cmd.Exact {
		if err := file.MakeExact(); err != nil {
			return inSiteFile(cmd.File, err)
		}
	}

	compare := func() (*sitefile.Plan, error) { return e.planSite(cmd.File, file) }

	plan, err := compare()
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

		failure := plan.Apply(e.ctx, c, compare, e.printSiteStep)

		return errors.Join(failure, e.printSiteSummary(plan, "created", "changed", "removed"))
	})

	if refused := plan.Count(sitefile.Refused); err == nil && refused > 0 {
		return fmt.Errorf("%s refused: fix that, and repeat the command", plural(refused, "step"))
	}

	return err
}

func readSiteFile(name string) (sitefile.File, error) {
	text, err := os.Open(name)
	if err != nil {
		return sitefile.File{}, err
	}
	defer text.Close()

	file, err := sitefile.Read(text)
	if err != nil {
		return sitefile.File{}, inSiteFile(name, err)
	}

	return file, nil
}

// planSite compares the cluster with a file. Files with secrets are relative to the folder of that file.
func (e *env) planSite(name string, file sitefile.File) (*sitefile.Plan, error) {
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
