package warning

import (
	"strings"

	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/twonodes"
)

// Recovery is the way on for nodes without a majority. This file puts it into words, for the status and for refusals.
type Recovery struct {
	twonodes.Recovery
	Encrypted bool `json:"encrypted,omitempty"` // the key server of a stopped node still answers
}

// mayForce tells whether a survivor can force the quorum.
func (r Recovery) mayForce() bool { return r.Chosen != "" }

// forceCommand returns what the admin types on the chosen node.
func (r Recovery) forceCommand() string {
	return "pmsapp cluster force-quorum" + textIf(r.Procedure == twonodes.FormNewCluster, " --new-cluster", "") +
		textIf(r.Partial, " --partial", "")
}

// StopCommand returns what the admin types on the other survivors.
func (r Recovery) StopCommand() string {
	return "systemctl stop " + textIf(r.Encrypted, "pmsapp-tang.socket ", "") + "pmsapp"
}

// ifGone returns the condition of all further steps, and the first of them.
func (r Recovery) ifGone() string {
	return "if " + humanize.Listed(r.Missing, "and") + humanize.Plural(r.Missing,
		" is gone for good, make sure that it is switched off",
		" are gone for good, make sure that they are switched off")
}

// forceOnChosen returns the step on the chosen node, without its command.
func (r Recovery) forceOnChosen() string {
	isNewest := len(r.Others) > 0 && len(r.Unreported)+len(r.Newer) == 0

	return "force quorum on " + r.Chosen + textIf(isNewest, ", which has the newest catalog", "")
}

// Advice returns the steps in the form of a hint, or "" if a majority is alive.
func (r Recovery) Advice() string { return clauses(r.steps(step)) }

// caveats returns what speaks against the chosen node, as clauses.
func (r Recovery) caveats() (all []string) {
	if len(r.Unreported) > 0 {
		all = append(all, "the age of the catalog is not known for "+humanize.Listed(r.Unreported, "and")+
			", so upgrade pmsApp there if it is older, and look at the status again")
	}

	if len(r.Newer) > 0 {
		all = append(all, "whatever was written or changed without "+r.Chosen+" will be lost, because the newer "+
			"catalog of "+humanize.Listed(r.Newer, "and")+" cannot begin a cluster")
	}

	return all
}

// Caveats returns what speaks against the chosen node, in full sentences, or "".
func (r Recovery) Caveats() string {
	var sentences []string
	for _, clause := range r.caveats() {
		sentences = append(sentences, "If you force quorum on "+r.Chosen+": "+clause+".")
	}

	return strings.Join(sentences, " ")
}

// steps returns the way on. The parameter as makes the steps that the short advice would need.
func (r Recovery) steps(as func(string, ...string) Step) []Step {
	if r.Procedure == "" {
		return nil
	}

	all := []Step{as(humanize.Capital(r.ifGone()))}
	if !r.mayForce() {
		return append(all, as(`No survivor can force quorum, so see "Most catalogs are lost" in the manual`))
	}

	all = append(all, detail("It is not enough that a node is unreachable"))
	for _, caveat := range r.caveats() {
		all = append(all, step(humanize.Capital(caveat)))
	}
	if len(r.Others) > 0 {
		all = append(all, as("Then stop pmsApp on "+humanize.Listed(r.Others, "and"), r.StopCommand()))
	}

	return append(all, as("Then "+r.forceOnChosen(), r.forceCommand()))
}
