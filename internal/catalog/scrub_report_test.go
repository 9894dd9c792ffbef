package catalog

import (
	"reflect"
	"strings"
	"testing"
	"time"
)

// TestScrubbed: only the leader that serves a volume can record a scrub. The report changes nothing else of the
// volume.
func TestScrubbed(t *testing.T) {
	m, _, v := moving(t)
	r := ScrubReport{Began: time.Unix(1e9-3, 0).UTC(), Ended: time.Unix(1e9, 0).UTC(), Seconds: 3,
		Request: "a command's", Bytes: 4096, Repaired: 1, Unreadable: 2, Differing: 3}
	before := v()
	m.fails(ErrEpoch, RecordScrub{2, before.ID, r})
	m.fails(ErrNoVolume, RecordScrub{1, [16]byte{9}, r})
	m.fails(ErrInvalid, RecordScrub{1, before.ID, ScrubReport{Ended: r.Ended, Repaired: -1}})
	m.fails(ErrInvalid, RecordScrub{1, before.ID, ScrubReport{}})
	m.fails(ErrInvalid, RecordScrub{1, before.ID, ScrubReport{Began: r.Ended, Ended: r.Began}})
	m.fails(ErrInvalid, RecordScrub{1, before.ID, ScrubReport{Ended: r.Ended, Request: strings.Repeat("x", 65)}})
	m.do(RecordScrub{1, before.ID, r})
	if got := v(); got.Scrub == nil || !reflect.DeepEqual(*got.Scrub, r) || got.Version != before.Version ||
		before.Scrub != nil {
		t.Fatalf("%+v", got)
	}
	m.do(TakeOver{before.InSync[0].Node, 2})
	m.fails(ErrNotServed, RecordScrub{2, before.ID, r})
	if got := v(); got.Scrub == nil {
		t.Fatal("a take-over forgets the scrub")
	}
}
