package requests

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
)

// MayLose checks the caller's permission for a change that deletes backups, or causes fewer to be made or kept. The
// parameter losses lists these reductions. It returns an error if one of these reductions needs the right to delete for
// good, and the caller lacks that right. Changes that the cluster makes by itself are always allowed.
func MayLose(ctx context.Context, st *catalog.State, losses ...catalog.BackupReduction) error {
	return mayLose(api.CallerOf(ctx), st.Rules, losses)
}

// MayDeleteForGood returns an error if the caller lacks the right to delete for good. The parameter what is the action
// that needs it, as in "delete backups".
func MayDeleteForGood(ctx context.Context, st *catalog.State, what string) error {
	who := api.CallerOf(ctx)
	if hasPurgeRight(who, st.Rules) {
		return nil
	}

	return api.Errorf(api.ErrRole, purgeRightHint, "%s may not %s: only admins may in this cluster", who.Name, what)
}

const purgeRightHint = "an admin can do it, or give operators that right: pmsapp user rules " +
	"--permanent-delete operators"

func hasPurgeRight(who api.Caller, rules catalog.PermissionRules) bool {
	return who.Name == "" || who.Role == "admin" || !rules.AdminsPurge
}

func mayLose(who api.Caller, rules catalog.PermissionRules, losses []catalog.BackupReduction) error {
	if hasPurgeRight(who, rules) {
		return nil
	}
	for _, l := range losses {
		if l.Incidental {
			continue
		}
		hint := purgeRightHint
		if l.Case == event.Displaced {
			hint = "pmsapp backup create makes a backup that displaces none; " + hint
		}
		what := map[event.Case]string{
			event.Deleted:    "delete backups",
			event.KeepsLess:  "let the schedule " + l.Schedule + " keep fewer backups",
			event.OtherTimes: "change the times of the schedule " + l.Schedule + ", which makes backups",
			event.Paused:     "pause the schedule " + l.Schedule + ", which makes backups",
			event.Ended:      "end the backups of the schedule " + l.Schedule,
			event.Attached:   "give the schedule " + l.Schedule + " a repository again, which may delete older backups",
			event.NotTaken:   "take volumes out of the backups of the schedule " + l.Schedule,
			event.GivenUp:    "cancel the backups of the schedule " + l.Schedule,
			event.Displaced:  "run the schedule " + l.Schedule + " by hand, which displaces earlier manual runs",
		}[l.Case]
		return api.Errorf(api.ErrRole, hint, "%s may not %s: only admins may in this cluster", who.Name, what)
	}
	return nil
}
