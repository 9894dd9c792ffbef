package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type catalogCompareCmd struct{}

// Help implements kong.HelpProvider.
func (catalogCompareCmd) Help() string {
	return "Only running nodes with the leader's release take part. The command fails if the catalogs differ, and " +
		"lists the volumes and files."
}

func (catalogCompareCmd) Run(e *env) error {
	return e.call(func(c *api.Client) error {
		result, err := c.CompareCatalogs(e.ctx)
		if err != nil {
			return err
		}

		if err := e.show(result, func(w io.Writer) { printComparison(w, result) }); err != nil {
			return err
		}

		if len(result.Differences) > 0 {
			return errors.New(`the catalogs differ: see "The catalogs differ" in /usr/share/doc/pmsapp/RECOVERY.md`)
		}

		return nil
	})
}

func printComparison(w io.Writer, result api.CatalogComparison) {
	row(w, "NODE", fmt.Sprint("CATALOG AT INDEX ", result.Index))

	for _, n := range result.Nodes {
		switch {
		case n.Name == result.Reference:
			row(w, n.Name, "the reference")
		case n.Result == api.CatalogEqual:
			row(w, n.Name, "the same as on "+result.Reference)
		case n.Result == api.CatalogDiffers:
			row(w, n.Name, "differs from that of "+result.Reference)
		default:
			row(w, n.Name, "not compared: "+n.Why)
		}
	}

	for _, d := range result.Differences {
		printDifference(w, d, result.Reference)
	}
}

func printDifference(w io.Writer, d api.CatalogDifference, reference string) {
	subject := cmp.Or(d.Volume, "The cluster")

	text := fmt.Sprintf("%s differs on %s in: %s.", subject, d.Node, strings.Join(d.Parts, ", "))
	if d.OnlyOn != "" {
		text = fmt.Sprintf("Of %s and %s, only %s has %s.", reference, d.Node, d.OnlyOn, d.Volume)
	}

	fmt.Fprintf(w, "\n%s\n", escapeControls(text))

	if len(d.Files) > 0 {
		row(w, "INODE", "ON "+reference, "ON "+d.Node)
	}

	for _, f := range d.Files {
		row(w, fmt.Sprint(f.Inode), cmp.Or(f.ReferencePath, "-"), cmp.Or(f.Path, "-"))
	}

	if d.MoreFiles {
		fmt.Fprintln(w, "More files may differ.")
	}
}
