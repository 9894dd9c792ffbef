package warning

import "strings"

// description is what a row says about one warning. The summary and the text say only what is wrong. All advice is in
// the steps, from which the short advice, the end of the text, the remedy and the manual's line follow.
type description struct {
	summary, who, guide string // as in Brief
	text                string // with all facts
	steps               []Step
	isSelfHealing       bool
}

// fullText says what is wrong, and what to do.
func (d description) fullText() string {
	advice := clauses(d.steps)

	return d.text + textIf(advice != "", "; "+advice, "")
}

// brief returns the summary with the short advice. That has one command: the last one of its steps.
func (d description) brief() Brief {
	b := Brief{Summary: d.summary, Who: d.who, Guide: d.guide, SelfHealing: d.isSelfHealing}
	if d.isSelfHealing {
		b.Do = "You need not do anything."
		return b
	}

	for _, s := range d.steps {
		if !s.isInBrief {
			continue
		}

		b.Do = strings.TrimSpace(b.Do + " " + s.Text + ".")
		if len(s.Commands) > 0 {
			b.Command = s.command()
		}
	}

	if b.Do == "" {
		b.Do, b.Command = "Do what the details of the warning say.", "pmsapp status --all"
	}

	return b
}

func (d description) remedy() *Remedy {
	for _, s := range d.steps {
		if s.remedy != nil {
			return s.remedy
		}
	}

	return nil
}
