package health

// Claim is what the headline promises for the death of any one node. The API shows these values, so they never change.
type Claim string

// These are the claims.
const (
	NothingStops   Claim = "nothing-stops"
	SomethingStops Claim = "something-stops" // Headline.Deaths and Headline.Losses say what
	HasStopped     Claim = "stopped"         // hosts wait already, or their writes fail
	NoClaim        Claim = "unknown"         // this node does not lead, or cannot count on another one
)

// claimOf returns the claim of a headline that describes only the impact.
func (f Facts) claimOf(h Headline) Claim {
	switch {
	case h.Safety == Stopped:
		return HasStopped
	case len(h.Deaths)+len(h.Losses) > 0:
		return SomethingStops
	case !f.Leading, f.lostWithLeader() != "", len(f.FaultyNodes()) > 0:
		return NoClaim
	}

	return NothingStops
}
