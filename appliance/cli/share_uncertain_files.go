package cli

import (
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type shareUncertainFilesCmd struct {
	Share string `arg:"" help:"The share's name."`
}

func (shareUncertainFilesCmd) examples() []example {
	return []example{{line: "pmsapp share uncertain-files office"}}
}

// Help implements kong.HelpProvider.
func (shareUncertainFilesCmd) Help() string {
	return "When a share is forced, its list of files may be older or newer than its replica. A file is uncertain " +
		"unless the replica's pool proves that it once had this content.\n\n" +
		"While any file is uncertain, the share keeps the data that belongs to no file, so pool extract " +
		"--former-tree may still find a newer version."
}

func (cmd shareUncertainFilesCmd) Run(e *env, c *api.Client) error {
	files, err := c.UncertainFiles(e.ctx, cmd.Share)
	if err != nil {
		return err
	}

	return e.showUncertainFiles(cmd.Share, files)
}

func (e *env) showUncertainFiles(share string, files api.UncertainFiles) error {
	return e.show(files, func(w io.Writer) {
		if files.Count == 0 {
			fmt.Fprintf(w, "The share %s has no uncertain files.\n", share)
			return
		}

		fmt.Fprintf(w, "These files of %s give I/O errors. They may be corrupt, or have bytes of other files:\n",
			share)
		for _, path := range files.Paths {
			fmt.Fprintf(w, "  %q\n", path)
		}
		if more := files.Count - len(files.Paths); more > 0 {
			fmt.Fprintf(w, "  and %d more\n", more)
		}
	})
}
