package effects

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/turn"
)

var otherProgram = flag.String("program", "", "test this build of pmsapp")

// measuredHarms are the kinds of harm that the probe can find. The others have rules and tests of their own.
var measuredHarms = []api.HarmKind{api.CutsHost, api.ReducesProtection}

// These begin the findings.
const (
	harmWithoutRefusal = "expected a refusal"
	refusalWithoutHarm = "expected no refusal"
	wrongHeadline      = "expected the headline to agree with the probe"
)

func TestCallsAreRefusedIfAndOnlyIfTheyDoHarm(t *testing.T) {
	const sites, trialsInATurn = 3, 3

	trials := trialsMatching(t, *chosen)
	if *chosen == "" {
		trials = turn.Pick(t, trials, trialsInATurn)
	}

	waiting := make(chan trial, len(trials))
	for _, x := range trials {
		waiting <- x
	}
	close(waiting)

	for range min(sites, max(len(trials)/trialsInATurn, 1)) {
		t.Run("worker", func(t *testing.T) {
			t.Parallel()

			for first := range waiting {
				var s *site

				t.Run("site", func(t *testing.T) {
					s = newSite(t, *otherProgram)
					s.runUntilSpent(t, first, waiting)
				})

				if s == nil { // The next one would fail in the same way.
					return
				}
			}
		})
	}
}

// runUntilSpent runs trials until one of them leaves the site unfit for the next.
func (s *site) runUntilSpent(t *testing.T, first trial, waiting <-chan trial) {
	for x, exists := first, true; exists; x, exists = <-waiting {
		t.Run(x.name, func(t *testing.T) { s.run(t, x, func(finding string) { t.Error(finding) }) })

		if !s.isSpent {
			s.cleanUp(x)
		}

		if s.isSpent {
			return
		}
	}
}

// judge makes a call that accepts nothing, and then one that accepts what was refused. It compares the refusals and
// the headline with what the probe finds.
func (s *site) judge(x step) {
	report := func(format string, args ...any) { s.report(fmt.Sprintf(format, args...) + "\n" + x.String()) }

	began, leader := time.Now(), s.status().Leader
	if s.latest == nil {
		s.latest = new(s.measure(s.settle()))
	}

	before := *s.latest

	refusals, rejection := s.callAndAccept(x, func() {
		if losses := before.lossesIn(s.measure(s.settle())); len(losses) > 0 {
			report("expected the refusal to change nothing, got %v", losses)
		}
	})
	if (rejection != nil) != x.has(rejected) {
		report("expected a rejection: %t, got: %v", x.has(rejected), rejection)
	}

	if x.has("hands-over") {
		s.awaitStatus(longTimeout, func(now api.Status) bool { return now.Leader != leader })
	}

	if x.has("cuts") {
		s.awaitCutOff(x.options["cuts"])
	}

	mayCut := refusals[api.CutsHost] != "" || x.has(unasked)

	var after measurement
	if x.has("shuts-down") {
		after = s.measureAfterShutdown(before)
	} else {
		after = s.probe(mayCut, x.isLastCall || mayCut, report)
	}

	s.namedHosts = nil
	losses := before.lossesIn(after)
	s.T.Logf("%s: refused as %v, rejected: %v, worse: %v (%.1fs)", x, slices.Sorted(maps.Keys(refusals)), rejection,
		slices.Sorted(maps.Keys(losses)), time.Since(began).Seconds())

	var needed []string // the exceptions

	for _, kind := range measuredHarms {
		isWorse, isRefused := len(losses[kind]) > 0, refusals[kind] != ""

		switch {
		case isWorse && !isRefused && x.has(unasked):
			needed = append(needed, unasked)
		case isWorse && !isRefused:
			report(harmWithoutRefusal+" as %s, got none; the probe has found: %v", kind, losses[kind])
		case isRefused && !isWorse && x.has(needless):
			needed = append(needed, needless)
		case isRefused && !isWorse && rejection == nil:
			report(refusalWithoutHarm+" as %s, because nothing got worse; got: %s", kind, refusals[kind])
		}
	}

	for _, exception := range []string{unasked, needless} {
		if x.has(exception) && !slices.Contains(needed, exception) {
			report("expected the exception %s to be needed, but the probe agrees with the answer", exception)
		}
	}
}

// callAndAccept repeats a call with each harm for which it is refused. It returns the texts of these harms, and an
// answer that no acceptance overcomes.
func (s *site) callAndAccept(x step, afterRefusal func()) (refusals map[api.HarmKind]string, rejection *api.Error) {
	refusals = map[api.HarmKind]string{}

	var named []string
	defer func() { s.namedHosts = named }()

	for {
		accepted := slices.Collect(maps.Keys(refusals))

		// For a while after a hand-over the leader does not know who uses a volume, and then its refusal names nobody.
		_ = local.Wait(s.Ctx, "a known use", local.Timeout, func(context.Context) (bool, error) {
			rejection = s.call(x, accepted)
			isAboutNobody := func(h api.Harm) bool { return h.Kind == api.CutsHost && len(h.Hosts) == 0 }

			if rejection == nil || x.has("cuts") {
				return true, nil
			}

			return len(rejection.Harms) != 1 || !isAboutNobody(rejection.Harms[0]), nil
		})
		if rejection == nil {
			return refusals, nil
		}

		for _, h := range rejection.Harms {
			refusals[h.Kind] += h.Text + ". "
			named = append(named, h.Hosts...)
		}

		if len(refusals) == len(accepted) {
			return refusals, rejection
		}

		afterRefusal()
	}
}

// probe measures the site after a call, and checks the headline.
func (s *site) probe(mayCut, handsOver bool, report func(string, ...any)) measurement {
	limit := longTimeout
	if mayCut {
		limit = 3 * briefly
	}

	status := s.settle()
	m := s.measure(status)

	weak := append(weakPoints(status), s.loneHosts()...)
	isDemoted := status.Standby != nil && status.Standby.Role == "demoted" // It admits no host to a paired volume.
	isAnyHostCutOff := len(s.cutOff) > 0 || isDemoted

	// The nodes report new sessions with a delay.
	agrees := func(now api.Status) bool { return (now.Safety.Claim == api.ClaimNothingStops) == (len(weak) == 0) }
	if !isAnyHostCutOff && !agrees(status) {
		status = s.awaitStatus(limit, agrees)
	}

	if handsOver && !s.hasLostNode { // It would end the sessions of the waiting hosts.
		s.handOver()
	}

	weak = append(weak, s.logInAgain(m)...)

	s.latest = nil
	if len(s.cutOff) == 0 {
		s.latest = &m
	}

	// The headline may still speak for a host that has just lost its volume.
	isOptimistic := status.Safety.Claim == api.ClaimNothingStops
	if (isOptimistic && len(weak) > 0) || (!isOptimistic && len(weak) == 0 && !isAnyHostCutOff) {
		report(wrongHeadline+", by which a failure stops %q; got %s: %s", weak, status.Safety.Claim, status.Safety.Text)
	}

	return m
}
