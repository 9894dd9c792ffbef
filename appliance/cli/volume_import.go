package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/diskimage"
	"github.com/pmsapp/pmsapp/appliance/cli/transfer"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/diskprobe"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// transferRetry is how long an import or a download waits for a leader, or for its volume to be served.
const transferRetry = 2 * time.Minute

// imageFlags are the flags of `volume create` that import a disk image.
type imageFlags struct {
	From   string   `help:"Fill it from this disk image or block device. Repeat the command to resume." placeholder:"FILE"`
	Format string   `enum:",raw,qcow2,vmdk,vhd,vhdx" default:"" help:"The format of the image; by default its content tells." placeholder:"raw|qcow2|vmdk|vhd|vhdx"`
	Allow  []string `sep:"none" help:"Let the image refer to this file or directory outside its own directory; repeat it for several." placeholder:"PATH"`
	Force  bool     `help:"Import the image although it does not seem to be the guest's present disk."`
	DryRun bool     `help:"Show what the image is and what speaks against it, and change nothing."`
}

// importImage inspects an image, and creates a volume from it or resumes that. The size and the block size in n are 0
// unless the admin has chosen them.
func (e *env) importImage(n api.NewVolume, flags imageFlags) error {
	image, err := diskimage.Open(e.ctx, flags.From,
		diskimage.Options{Format: diskprobe.Format(flags.Format), Allow: flags.Allow, Force: flags.Force})

	refusal, isRefused := errors.AsType[*diskimage.Refusal](err)
	if isRefused {
		err = cmp.Or(e.showInspection(refusal.Inspection, flags.DryRun), err)
	}
	if err != nil && e.ctx.Err() == nil { // The advice has names of files.
		return errors.New(escapeControls(err.Error()))
	}
	if err != nil {
		return err
	}
	defer image.Close()

	err = e.showInspection(image.Inspection, flags.DryRun)
	if err != nil {
		return err
	}

	n.Logical = cmp.Or(n.Logical, image.Sector)

	n.Size, err = e.sizeForImage(n, image.Size)
	if err != nil {
		return err
	}

	caveats := describeCaveats(image.Caveats(n.Logical))
	if flags.DryRun {
		e.note("The image can be imported, and nothing was changed.%s", caveats)
		return nil
	}

	return e.call(func(c *api.Client) error {
		v, sent, err := e.copyImage(c, api.NewImport{NewVolume: n, Source: sourceName(flags.From)}, image)
		if err != nil {
			return err
		}

		err = e.showCreated(v, n.Logical)
		e.note("The %s image was imported and verified. Data sent: %s.%s", image.Format, humanize.FewBytes(sent),
			caveats)

		return err
	})
}

// showInspection prints what a source is. That is the result of a dry run, and otherwise only a note.
func (e *env) showInspection(in *diskprobe.Inspection, isResult bool) error {
	var text strings.Builder
	for _, line := range in.Lines() {
		fmt.Fprintf(&text, "%s\t%s\n", line.Label, escapeControls(line.Text))
	}

	if isResult {
		return e.show(in, func(w io.Writer) { fmt.Fprint(w, text.String()) })
	}

	return layOut(e.Err, text.String(), 0)
}

// describeCaveats returns a sentence that follows the verdict on an import, or "".
func describeCaveats(caveats []string) string {
	if len(caveats) == 0 {
		return ""
	}

	return " Keep the original until the guest has run: " + escapeControls(strings.Join(caveats, "; ")) + "."
}

// copyImage creates the volume of an import unless it exists, and fills it. It also returns how many bytes it has sent.
func (e *env) copyImage(c *api.Client, n api.NewImport, image *diskimage.Image) (api.Volume, int64, error) {
	v, isNew, err := e.beginImport(c, n)
	if err != nil {
		return api.Volume{}, 0, err
	}

	c.Retry, c.Refused = transferRetry, 0
	bar := e.newProgressBar()
	job := transfer.Import{Cluster: c, Volume: v, Source: image, Estimate: image.Estimate, Progress: bar.update}
	writer, err := job.Run(e.ctx)
	bar.clear()
	if err != nil {
		isTooLarge := job.Sent == 0 && transfer.HasReason(err, api.ReasonNoSpace)
		isRefusal := isTooLarge || errors.Is(err, diskimage.ErrBadImage)
		return api.Volume{}, 0, e.explainUnfinished(c, v, isNew && isRefusal, err)
	}

	v, err = c.FinishImport(e.ctx, v.ID, api.FinishImport{ImportWriter: writer, Export: n.Export, Hosts: n.Hosts})

	return v, job.Sent, err
}

// note tells a person something on standard error.
func (e *env) note(format string, a ...any) { fmt.Fprintf(e.Err, format+"\n", a...) }

// sizeForImage returns the size of the volume for an image.
func (e *env) sizeForImage(n api.NewVolume, imageSize int64) (int64, error) {
	block := int64(n.Logical)
	least := (imageSize + block - 1) / block * block

	switch {
	case n.Size == 0 && least != imageSize:
		e.note("The image has %d bytes. The volume is rounded up to %d, a multiple of its block of %d bytes.",
			imageSize, least, block)
	case n.Size != 0 && n.Size < least:
		return 0, fmt.Errorf("the image needs a volume of %s: leave out --size, or choose a larger one",
			humanize.ExactSize(least))
	}

	return max(n.Size, least), nil
}

// sourceName returns the name of an image for the catalog.
func sourceName(path string) string {
	name := filepath.Base(path)
	return strings.ToValidUTF8(name[:min(len(name), catalog.MaxImportSource)], "")
}

// beginImport creates the volume of an import, unless an earlier command has left it unfinished.
func (e *env) beginImport(c *api.Client, n api.NewImport) (v api.Volume, isNew bool, err error) {
	v, err = c.Volume(e.ctx, n.Name)
	if err != nil || v.Importing == nil {
		v, err = c.BeginImport(e.ctx, n)
		return v, true, err
	}

	if v.Size != n.Size {
		return v, false, fmt.Errorf("%s is an unfinished import of %s with another size: to begin again, first run "+
			"pmsapp volume delete %s", v.Name, v.Importing.Source, v.Name)
	}

	if v.Logical != n.Logical {
		return v, false, fmt.Errorf("%s is an unfinished import with blocks of %d bytes, and not %d: add --block %d "+
			"to resume it, or first run pmsapp volume delete %s", v.Name, v.Logical, n.Logical, v.Logical, v.Name)
	}

	e.note("The import of %s resumes at %s, with the replicas and settings that it began with.", v.Name,
		humanize.Bytes(v.Importing.Offset))

	return v, false, nil
}

// explainUnfinished adds to the error of an import what has become of its volume. It deletes the volume if asked to.
func (e *env) explainUnfinished(c *api.Client, v api.Volume, deletes bool, err error) error {
	if e.ctx.Err() != nil {
		err = errors.New("interrupted")
	} else if deletes && c.DeleteVolume(e.ctx, v.ID, false) == nil {
		return err
	}

	if errors.Is(err, api.ErrNotFound) || transfer.HasReason(err, api.ReasonChecksumMismatch) ||
		transfer.HasReason(err, api.ReasonNameTaken) { // Their hints say all there is to do.
		return err
	}

	return fmt.Errorf("%w. No host can use %s yet: repeat the command to resume, or remove it with pmsapp volume "+
		"delete %s", err, v.Name, v.Name)
}

// describeImport says how far the import of a volume is, and what to do if it was abandoned.
func describeImport(v api.Volume) string {
	return fmt.Sprintf("its import from %s is at %d%% since %s; if it was interrupted, repeat it or delete the volume",
		v.Importing.Source, 100*v.Importing.Offset/v.Size, v.Importing.Active.Local().Format(time.DateTime))
}
