package site

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file holds a plan to the record of its restore, so that each step happens once, and only if an admin has ordered
// it (DESIGN.md).

// The reasons for steps that the record rules out.
const (
	changedMeanwhile = "it was deleted or changed after this restore had begun"
	notOrdered       = "it is not a part of the restore that was begun: repeat the command"
	restoreHasEnded  = "the restore has ended without it: repeat the command"
)

// errDoneBefore is the result of a step that has taken effect under a former leader, which did not record that.
var errDoneBefore = errors.New("the step was carried out before")

func stepID(key string) catalog.StepID {
	sum := sha256.Sum256([]byte(key))

	return catalog.StepID(binary.BigEndian.Uint64(sum[:]))
}

// fillID identifies the order to create a volume. A deleted volume would come back with another id, so that order never
// covers it, even if no leader has recorded the step as done.
func fillID(id ids.Volume) catalog.StepID { return stepID("id " + id.String()) }

// orderID returns the id under which the record lists a step as owed.
func (s step) orderID() catalog.StepID {
	if f, isFill := s.do.(Fill); isFill {
		return fillID(f.ID)
	}

	return stepID(s.key())
}

// ruleOut returns the state that a planned step gets instead, and the reason. They are empty if the step may go ahead.
func (p *planner) ruleOut(s step) (state, why string) {
	f, isFill := s.do.(Fill)
	_, isRetry := p.st.Volumes[f.ID]
	isRetry = isRetry && isFill

	err, wasTried := p.tried[s.key()]
	failure := p.Record.FailureOf(stepID(s.key()))

	switch {
	case errors.Is(err, errDoneBefore), p.Record.HasDone(stepID(s.key())) && !isRetry:
		return api.StepSkipped, changedMeanwhile
	case err != nil:
		return api.StepFailed, textWithHint(err)
	case wasTried:
		return api.StepFailed, "it was tried, and is still not done"
	case !p.IsContinued || s.do == nil:
		return "", ""
	case failure != "":
		return api.StepFailed, failure
	case !p.Record.Owes(s.orderID()):
		return api.StepSkipped, notOrdered
	case !p.Record.IsRunning():
		return api.StepFailed, restoreHasEnded
	}

	return "", ""
}

// Progress is what the record of a restore takes from a plan.
type Progress struct {
	Owed, Done []catalog.StepID
	Failures   []catalog.StepFailure
	Bytes      int64 // the size of the volumes that are not whole yet
	HasWork    bool  // some step can be carried out now
	IsFinished bool  // no step is planned or under way
}

func (p *planner) progress() Progress {
	out := Progress{IsFinished: true, Owed: p.consents}

	for _, s := range p.steps {
		id := stepID(s.key())
		err, wasTried := p.tried[s.key()]

		switch {
		case s.State == api.StepDone || s.State == api.StepRestoring || errors.Is(err, errDoneBefore):
			out.Done = append(out.Done, id)
		case s.State == api.StepFailed && wasTried:
			out.Failures = append(out.Failures, catalog.StepFailure{Step: id, Why: s.Why})
		case s.State == api.StepPlanned && (s.do != nil || s.Kind == "setting"):
			out.Owed = append(out.Owed, s.orderID())
		}

		if s.State == api.StepPlanned || s.State == api.StepRestoring {
			out.IsFinished = false
			out.Bytes += s.Size
		}

		out.HasWork = out.HasWork || s.do != nil
	}

	return out
}

// failure says what the restore leaves undone, and what to do about it. It is empty if that is nothing.
func (p *planner) failure() string {
	var failed, skipped, withheld, closed []string
	for _, s := range p.steps {
		switch {
		case s.State == api.StepFailed:
			failed = append(failed, s.Name)
		case s.loss == lostData:
			skipped = append(skipped, s.Name)
		case s.loss == withheldAccess:
			withheld = append(withheld, s.Name)
		case s.loss == lostAccess:
			closed = append(closed, s.Name)
		}
	}

	var texts []string
	if len(withheld) > 0 {
		texts = append(texts, "the exports stay closed, because the former cluster may still run. "+
			ModeAdvice(p.repository().Name))
	}
	if len(skipped) > 0 {
		texts = append(texts, "the backups of "+abbreviateNames(skipped)+" are not restored")
	}
	if len(closed) > 0 {
		texts = append(texts, "these exports are not opened: "+abbreviateNames(closed))
	}
	if len(failed) > 0 {
		texts = append(texts, "the steps for "+abbreviateNames(failed)+" have failed: fix that, and repeat the command")
	}

	return printable(strings.Join(texts, "; "))
}
