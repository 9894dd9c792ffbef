package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// rollBackDiscarding rolls a volume back, and gives up its present state. Without --yes, it first
// shows what would be lost, and asks for confirmation.
func (e *env) rollBackDiscarding(g api.RollbackRequest, restore restorer) error {
	if !e.Yes && !g.DryRun {
		confirmed, err := e.confirmDiscard(g, restore)
		if err != nil {
			return err
		}

		g.MayDelete = &confirmed
	}

	isReported := false
	out, err := restore(g, func(api.RollbackResult) {
		if !isReported {
			fmt.Fprintln(e.Err, "The replicas are checking the snapshot. Nothing is changed until they have finished.")
		}

		isReported = true
	})
	if err != nil {
		return err
	}

	return e.show(out, func(w io.Writer) {
		if !g.DryRun {
			fmt.Fprintln(w, rollbackBegun(out))
			fmt.Fprint(w, discardEffects(out, "is"))

			return
		}

		fmt.Fprintf(w, "At most %s of %s would be written.\n", humanize.Size(out.Bytes), out.Volume)
		fmt.Fprint(w, discardEffects(out, "would be"))

		if out.NoRoom != "" {
			fmt.Fprintln(w, "There is too little space for that now:", out.NoRoom)
		}
	})
}

// confirmDiscard names what the rollback would give up, and asks a person at a terminal. A script needs --yes. It
// returns the snapshots that may be deleted.
func (e *env) confirmDiscard(g api.RollbackRequest, restore restorer) ([]string, error) {
	g.DryRun = true

	plan, err := restore(g, func(api.RollbackResult) {})
	if err != nil {
		return nil, err
	}

	if plan.NoRoom != "" {
		return nil, errors.New(plan.NoRoom)
	}

	effects := discardEffects(plan, "would be")
	if e.promptTerminal() == nil {
		fmt.Fprint(e.Err, effects)
		return nil, errors.New("nobody can undo this rollback: use --yes if that is what you want")
	}

	err = e.confirm("Roll back?", func() (string, error) {
		return effects + "Nobody can undo that.", nil
	})

	return append([]string{}, newerSnapshots(plan).Discarded...), err // never nil, which would allow all
}

func newerSnapshots(out api.RollbackResult) api.NewerSnapshots {
	if out.Newer == nil {
		return api.NewerSnapshots{}
	}

	return *out.Newer
}

// discardEffects says what a rollback gives up. The parameter is has the form of that verb: "is" or "would be".
func discardEffects(out api.RollbackResult, is string) string {
	text := fmt.Sprintf("All that was written to %s since snapshot %s %s discarded.\n", out.Volume, out.Snapshot, is)
	newer := newerSnapshots(out)

	if len(newer.Discarded) > 0 {
		text += fmt.Sprintf("Each of these newer snapshots %s deleted: %s.\n", is, strings.Join(newer.Discarded, ", "))
	}

	if len(newer.Kept) > 0 {
		text += fmt.Sprintf("These newer snapshots stay, because they are locked or have clones: %s.\n",
			strings.Join(newer.Kept, ", "))
	}

	return text
}

// rollbackBegun says that a rollback is under way.
func rollbackBegun(out api.RollbackResult) string {
	return fmt.Sprintf("%s is being rolled back to %s: at most %s are written, and hosts wait until then. pmsapp "+
		"status shows how far it is.", out.Volume, out.Snapshot, humanize.Size(out.Bytes))
}
