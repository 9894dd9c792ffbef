package controller

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestEligibilityAddsNoCommitToATakeOver(t *testing.T) {
	s := &script{t: t, w: newWorld(), live: map[ids.Node]uint64{}}
	s.runAll("node a a.1; node b b.1; volume v a.1 b.1; volume w a.1 b.1; served v 5; served w 5")
	s.runAll("core a; lead; commit; open a; fail b; wait 600ms")

	s.runAll("commit; commit") // One removes the members, and one records that the volumes are served.

	if out := s.out.String(); !strings.Contains(out, "2 stay eligible") || !strings.Contains(out, "open mirror v") {
		t.Errorf("expected eligible replicas, and served volumes after two commits; got:\n%s", out)
	}
}
