package controller

import (
	"strings"
	"testing"
)

// TestMisplacedWithAbsentPool: v has moved from b.1 to b.2, b was rolled back, and one of these pools is not there.
func TestMisplacedWithAbsentPool(t *testing.T) {
	const (
		served = "node a a.1, node b b.1 b.2, volume v a.1 b.2, served v 5, outsync v b, found v b.1, points, " +
			"copies, replica v a.1 7 6, core a, lead, commit, open a, commit, opened v, cuts, "
		ahead    = "missing v b.2, gold v b.2, view, replica v b.1 9 8, "
		oldAway  = ahead + "absent b.1, open b, "
		newAway  = "replica v b.1 4 3, replica v b.2 9 8, absent b.2, "
		kept     = "gold v b.2, view, absent b.2, open b, "
		unlisted = "unpooled b.1, "
		copied   = "propose BeginCopy"
		emptied  = "propose SetWhole epoch 6 v b.2"
		moved    = "propose RelocateReplica"
		returns  = "open b, wait 11m, commit, lose b, present b.2, "
		recalled = "propose RecallReplica epoch 6 v@2 b.2"
		deleted  = "command delete to b"
		trouble  = "trouble on b: misplaced"
	)
	for _, x := range []struct {
		name, commands string
		want, not      []string
	}{
		{"the old pool is waited for", oldAway + "wait 9m, status", []string{"waits for pool"},
			[]string{copied, emptied}},
		{"the old pool is late", oldAway + "wait 9m, present b.1, polled", []string{"to b.1 ahead true"},
			[]string{copied, emptied}},
		{"the old pool is busy", ahead + "busy b.1, open b, wait 9m, free b.1, polled", []string{"to b.1 ahead true"},
			[]string{copied, emptied}},
		{"the node was down for long", "wait 11m, spaced 0, " + oldAway + "wait 9m", nil, []string{copied, emptied}},
		{"the old pool is lost", oldAway + "wait 11m", []string{copied, emptied}, nil},
		{"the other pool is empty", oldAway + "wait 1m, missing v b.1, present b.1, polled, wait 2s",
			[]string{copied, emptied}, nil},
		{"the new pool is late", newAway + "wait 11m, spaced 0, open b, wait 9m", nil, []string{moved}},
		{"the new pool returns", newAway + returns + "unsaid, wait 1s, open b",
			[]string{moved, recalled}, []string{deleted}},
		{"both are ahead", newAway + returns + "replica v b.1 20 19, wait 1s, open b",
			[]string{moved, "tell volume-stale"}, []string{recalled, deleted}},
		{"the old pool was removed", unlisted + kept + "wait 61s, polled, status", []string{trouble}, nil},
		{"that does not last yet", unlisted + kept + "wait 30s, polled, status", nil, []string{trouble}},
		{"it is going to be relocated", kept + "wait 61s, polled, status", nil, []string{trouble}},
	} {
		t.Run(x.name, func(t *testing.T) {
			out := runScript(t, strings.ReplaceAll(served+x.commands, ", ", "\n"))
			for _, text := range x.want {
				if !strings.Contains(out, text) {
					t.Errorf("%q is missing", text)
				}
			}
			for _, text := range x.not {
				if strings.Contains(out, text) {
					t.Errorf("%q is there", text)
				}
			}
			if t.Failed() {
				t.Log(out)
			}
		})
	}
}
