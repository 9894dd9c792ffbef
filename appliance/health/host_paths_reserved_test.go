package health

import (
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/health/unattended"
)

// refusing lets the volume's reservation refuse the newest path at some nodes.
func (s *scene) refusing(nodes string, admitsOnePath bool) *scene {
	p := &s.HostPaths[len(s.HostPaths)-1]
	p.IsReservedForOnePath = admitsOnePath

	for name := range strings.FieldsSeq(nodes) {
		p.Refusing = append(p.Refusing, name)
	}

	return s
}

func TestPathThatAReservationRefusesDoesNotCount(t *testing.T) {
	const lost, mayBeLost = "If a dies now, h loses v.", "If a dies now, h may lose v."

	for name, c := range map[string]struct {
		site       *scene
		text, todo string
	}{
		"a key is missing": {
			mirrored("a b w").path(bySessions, "a b", "a").refusing("b", false), lost, "at b. Let it register"},
		"at one of two successors": {
			mirrored("a b c").path(bySessions, "a b c", "a").refusing("c", false), mayBeLost, "at c. Let it"},
		"only the holder is admitted": {
			mirrored("a b w").virtual().path(bySessions, "a b", "a").refusing("b", true), lost, "use the virtual"},
		"redirected": {
			mirrored("a b w").path(byRedirect, "b", "a").refusing("b", false), lost, "virtual-address set"},
	} {
		f := c.site.facts()

		h := f.Judge(Warnings(f))
		if h.Claim == NothingStops || !strings.Contains(h.Text, c.text) || !strings.Contains(h.Todo, c.todo) {
			t.Errorf("%s: expected %q with the advice %q, got %q with %q", name, c.text, c.todo, h.Text, h.Todo)
		}
	}
}

func TestEachPlannedMoveMindsARefusedPath(t *testing.T) {
	f := mirrored("a b w").path(bySessions, "a b", "a").refusing("b", false).facts()

	for purpose := range Purpose(purposes) {
		node := nodeOf("a")
		if purpose == Lead || purpose == LeadAutomatically {
			node = nodeOf("b")
		}

		verdict := Readiness(f, node, purpose)
		obstacles := slices.Concat(verdict.Refusals, verdict.Cautions)

		if !slices.ContainsFunc(obstacles, func(o Obstacle) bool { return o.Kind == PathLost }) {
			t.Errorf("purpose %d: expected the obstacle %s, got %+v", purpose, PathLost, obstacles)
		}
	}
}

func TestUnattendedRestartWaitsOnlyForAKeyThatCanBeRegistered(t *testing.T) {
	delays := func(o Obstacle) bool { return unattended.Waits(string(o.Kind), unattended.Redundancy{}) }

	for name, c := range map[string]struct {
		site  *scene
		node  string
		waits bool
	}{
		"a key is missing":     {mirrored("a b w").path(bySessions, "a b", "a").refusing("b", false), "a", true},
		"another node":         {mirrored("a b w").path(bySessions, "a b", "a").refusing("b", false), "b", false},
		"one path is admitted": {mirrored("a b w").path(bySessions, "a b", "a").refusing("b", true), "a", false},
		"a session is missing": {mirrored("a b w").path(bySessions, "a", "a"), "a", false},
	} {
		cautions := Readiness(c.site.facts(), nodeOf(c.node), Restart).Cautions
		if slices.ContainsFunc(cautions, delays) != c.waits {
			t.Errorf("%s: expected the restart to wait: %t, got %+v", name, c.waits, cautions)
		}
	}
}
