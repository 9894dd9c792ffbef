package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/pmsapp/pmsapp/appliance/storage/offline"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/recoverykey"
)

// offlineDiskArgs name a pool that is read without a node.
type offlineDiskArgs struct {
	Disk    string `arg:"" help:"The pool's block device, an image of it, or the pool's directory."`
	Sheet   string `help:"For an encrypted disk: a file with the recovery sheet, or with its key. By default the key is asked for." type:"existingfile" placeholder:"FILE"`
	Mapfile string `help:"For an image by ddrescue: its mapfile, which says what could not be read." placeholder:"FILE"`
}

// withPool calls f with the open pool. Errors may quote the disk, so they are escaped here.
func (args offlineDiskArgs) withPool(e *env, f func(*offline.Pool) error) error {
	keys := func() ([]recoverykey.Key, error) {
		if args.Sheet == "" {
			e.printProgress("This disk is encrypted, and needs the recovery key, or --sheet.")
		}

		text, err := e.keyText(args.Sheet)
		if err != nil {
			return nil, err
		}

		return recoverykey.Candidates(text)
	}

	pool, err := offline.Open(e.ctx, args.Disk, offline.Options{Keys: keys, MapFile: args.Mapfile})
	if err == nil {
		defer pool.Close()
		err = f(pool)
	}
	if err != nil {
		return errors.New(escapeControls(err.Error()))
	}

	return nil
}

type poolInspectCmd struct {
	offlineDiskArgs
}

func (poolInspectCmd) examples() []example {
	return []example{{line: "pmsapp pool inspect /dev/sdb"}}
}

// Help implements kong.HelpProvider.
func (poolInspectCmd) Help() string {
	return "The command changes nothing on the disk. Of two replicas of a volume, the one with the higher SEQUENCE " +
		"has the later writes, unless it was resyncing. But if their LINEAGE differs, or each counts another as " +
		"absent, each may have writes of its own: extract both."
}

func (cmd poolInspectCmd) Run(e *env) error {
	return cmd.withPool(e, func(pool *offline.Pool) error {
		list, err := pool.Inspect(e.ctx)
		if err != nil {
			return err
		}

		return e.show(list, func(w io.Writer) {
			printOfflineSummary(w, list.Summary)
			listOfflineVolumes(w, list.Volumes)
			listOfflineSnapshots(w, list.Volumes)
		})
	})
}

// exactTime returns a time to the second, or "" for the zero time.
func exactTime(t time.Time) string {
	if t.IsZero() {
		return ""
	}

	return t.Local().Format("2006-01-02 15:04:05 MST")
}

func printOfflineSummary(w io.Writer, s offline.Summary) {
	fmt.Fprintf(w, "Pool %s of the cluster %s, last used in epoch %d.\n", s.Pool,
		escapeControls(cmp.Or(s.ClusterName, s.Cluster.String())), s.Epoch)

	if s.NamesSaved.IsZero() {
		fmt.Fprintln(w, "It has no copy of names and file trees, so its volumes are read by id, and as images.")
	} else {
		fmt.Fprintf(w, "Names and states are those that %s saved at %s.\n", escapeControls(s.Node),
			exactTime(s.NamesSaved))
	}
	fmt.Fprintln(w, "If the cluster went on without this disk, other disks have newer data.")

	for _, text := range s.Warnings {
		fmt.Fprintf(w, "Warning: %s.\n", escapeControls(text))
	}
}

func listOfflineVolumes(w io.Writer, volumes []offline.Volume) {
	fmt.Fprintln(w)
	row(w, "NAME", "KIND", "SIZE", "USED", "REPLICA", "LINEAGE", "SEQUENCE", "ID")
	for _, v := range volumes {
		row(w, escapeControls(v.Name), offlineKind(v), humanize.Size(v.Size), humanize.Size(v.Allocated),
			offlineState(v), v.Lineage.String()[:8], fmt.Sprint(v.Sequence), v.ID.String())
	}

	for _, v := range volumes {
		printTreeTime(w, v)
		for _, text := range v.Warnings {
			fmt.Fprintf(w, "Warning: %s.\n", escapeControls(v.Label()+": "+text))
		}
	}
}

func printTreeTime(w io.Writer, v offline.Volume) {
	if !v.TreeSaved.IsZero() {
		fmt.Fprintf(w, "The file tree of %s has the changes up to %s.\n", escapeControls(v.Label()),
			exactTime(v.TreeSaved))
	}
	if !v.FormerTreeSaved.IsZero() {
		fmt.Fprintf(w, "%s also has a former file tree, of %s, for pool extract --former-tree.\n",
			escapeControls(v.Label()), exactTime(v.FormerTreeSaved))
	}
}

func offlineKind(v offline.Volume) string {
	kind := "volume"
	if v.IsShare {
		kind = "share"
	} else if !v.CloneOf.IsZero() {
		kind = "clone"
	}

	if v.IsDeleted {
		return "deleted " + kind
	}

	return kind
}

func offlineState(v offline.Volume) string {
	state := cmp.Or(escapeControls(string(v.State)), "not known")
	if !v.StaleSince.IsZero() {
		state += ", in sync until " + exactTime(v.StaleSince)
	}
	if v.AbsentReplicas > 0 {
		state += ", " + plural(v.AbsentReplicas, "other") + " absent"
	}

	return state
}

func listOfflineSnapshots(w io.Writer, volumes []offline.Volume) {
	isFirst := true
	for _, v := range volumes {
		for _, x := range v.Snapshots {
			if isFirst {
				fmt.Fprintln(w)
				row(w, "VOLUME", "SNAPSHOT", "TIME", "STATE", "ID")
				isFirst = false
			}

			row(w, escapeControls(v.Label()), escapeControls(x.Name), exactTime(x.Time), offlineSnapshotState(x),
				x.ID.String())
		}
	}
}

func offlineSnapshotState(x offline.Snapshot) string {
	switch {
	case !x.IsComplete:
		return "incomplete"
	case x.IsDamaged:
		return "damaged"
	case x.IsDeleted:
		return "deleted"
	}

	return "complete"
}
