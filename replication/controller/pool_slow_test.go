package controller

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/replication/mirror"
)

func TestPoolIsListedAsSlowWhileAMirrorKeepsReportingIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, o := three(), &opener{}
		r := f.start(t, "a", o.open)
		defer r.Close(nil)

		r.Lead()
		time.Sleep(time.Second)

		for range 4 {
			o.get("v1").cfg.Notify(mirror.Notice{Code: mirror.MemberLags, Node: nodeID("b")})
			time.Sleep(70 * time.Second)

			if got := r.Status().SlowPools; len(got) != 1 || got[0] != poolID("b.1") {
				t.Fatalf("expected the pool of node b, got %v", got)
			}
		}

		time.Sleep(time.Minute)
		if got := r.Status().SlowPools; len(got) > 0 {
			t.Errorf("expected no slow pool after the reports have ended, got %v", got)
		}
	})
}
