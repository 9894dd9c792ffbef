package cli

import (
	"fmt"
	"io"
	"time"

	"github.com/pmsapp/pmsapp/appliance/storage/offline"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

const (
	// maxJSONFindings limits the findings of each kind that --json keeps in memory.
	maxJSONFindings = 100_000
	// maxUnverifiedLines keeps the many unverified ranges after a power cut from hiding damaged ones.
	maxUnverifiedLines = 20
)

type poolExtractCmd struct {
	offlineDiskArgs
	Volume   string `arg:"" help:"The name or the id of a volume, a clone or a share."`
	To       string `required:"" help:"A new file for the image, or a new or empty directory for the files of a share." placeholder:"PATH"`
	Snapshot string `help:"The name or the id of a snapshot, instead of the latest data." placeholder:"NAME"`
	Path     string `help:"Only this file or directory of a share." placeholder:"PATH" xor:"form"`
	Raw      bool   `help:"Write the bytes of a share as an image, without names of files." xor:"form,tree"`

	FormerTree bool `help:"Use the share's file tree from before volume force, as for a rescued snapshot. All files are uncertain then." xor:"tree"`
}

func (poolExtractCmd) examples() []example {
	return []example{
		{line: "pmsapp pool extract /dev/sdb vm1 --to /mnt/rescue/vm1.img"},
		{"Get one directory of a share's snapshot from an image by ddrescue:",
			"pmsapp pool extract sdb.img files --mapfile sdb.map --snapshot monday --path vm1 --to /mnt/rescue/files"},
	}
}

// extractReport is what `pool extract` prints with --json.
type extractReport struct {
	offline.Result
	Findings []offline.Finding `json:"findings"`
}

// Help implements kong.HelpProvider.
func (poolExtractCmd) Help() string {
	return "The command changes nothing on the disk, and overwrites no file. A volume becomes a sparse raw image. " +
		"The command verifies checksums, and goes on past bad blocks. It names what is damaged or uncertain, and " +
		"then ends with the status 1.\n\n" +
		"Data that is marked \"damaged\" is corrupt, or was replaced by zeros. \"uncertain\" data might belong to " +
		"another file, or to another time. \"unverified\" data has no checksum yet, which is normal after a power " +
		"cut. Files keep their hard links, times and modes, but not their setuid and setgid bits. They keep their " +
		"owners if you run the command as root.\n\n" +
		"A pool from release 0.3.0 or earlier does not store the names of its volumes, or the directories of its " +
		"shares. For such a pool, specify each volume by its id, and extract each share as an image."
}

func (cmd poolExtractCmd) Run(e *env) error {
	report := extractReport{Findings: []offline.Finding{}}
	counts := map[offline.FindingKind]int{}

	found := func(f offline.Finding) {
		counts[f.Kind]++

		switch {
		case e.JSON && counts[f.Kind] <= maxJSONFindings:
			report.Findings = append(report.Findings, f)
		case !e.JSON && (f.Kind != offline.Unverified || counts[f.Kind] <= maxUnverifiedLines):
			fmt.Fprintln(e.Out, describeExtractFinding(f))
		}
	}

	return cmd.withPool(e, func(pool *offline.Pool) (err error) {
		report.Result, err = pool.Extract(e.ctx, offline.Request{Volume: cmd.Volume, Snapshot: cmd.Snapshot,
			Path: cmd.Path, Raw: cmd.Raw, FormerTree: cmd.FormerTree, To: cmd.To,
			Progress: extractProgress(e), Found: found})
		if err != nil {
			return err
		}

		if err := e.show(report, func(w io.Writer) { cmd.printResult(w, report.Result) }); err != nil {
			return err
		}

		if !report.IsIntact() {
			return fmt.Errorf("%s has all that this disk gives, but not all is intact (%d damaged, %d uncertain): "+
				"a snapshot or another disk may have the rest", cmd.To, counts[offline.Damaged],
				counts[offline.Uncertain])
		}

		return nil
	})
}

// extractProgress returns a callback that prints a line at once, and then at most once in jobReportGap.
func extractProgress(e *env) func(done, total int64) {
	var last time.Time

	return func(done, total int64) {
		if time.Since(last) < jobReportGap {
			return
		}
		last = time.Now()

		if done < total {
			e.printProgress(fmt.Sprintf("%s of %s (%d %%)", humanize.Size(done), humanize.Size(total), 100*done/total))
		} else {
			e.printProgress(humanize.Size(done) + " so far")
		}
	}
}

func describeExtractFinding(f offline.Finding) string {
	text := string(f.Kind) + ": "
	if f.Path != "" {
		text += f.Path + ": "
	}
	if f.Length > 0 {
		text += fmt.Sprintf("%d bytes at offset %d: ", f.Length, f.Offset)
	}

	return escapeControls(text + f.Reason)
}

func (cmd poolExtractCmd) printResult(w io.Writer, r offline.Result) {
	printOfflineSummary(w, r.Summary)

	if cmd.Snapshot == "" {
		fmt.Fprintf(w, "The state of the replica: %s; sequence %d.\n", offlineState(r.Volume), r.Volume.Sequence)
		printTreeTime(w, r.Volume)
	} else if !r.Snapshot.Time.IsZero() {
		fmt.Fprintf(w, "The snapshot is of %s.\n", exactTime(r.Snapshot.Time))
	}

	if n := r.Counts[offline.Unverified]; n > 0 {
		fmt.Fprintf(w, "No current checksum covers %s, which is normal for the last writes before a power cut; "+
			"--json lists them.\n", plural(n, "range"))
	}

	what := "a raw image"
	if !r.IsImage {
		what = plural(int(r.Files), "file")
	}
	fmt.Fprintf(w, "Read %s, and wrote %s to %s.\n", humanize.Size(r.Bytes), what, escapeControls(cmd.To))
}
