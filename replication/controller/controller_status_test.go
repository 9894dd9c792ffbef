package controller

import (
	"reflect"
	"testing"
	"testing/synctest"
	"time"
)

// TestPartsOfStatus: VolumeStatus and NodeStatuses agree with Status, whether the node leads or not.
func TestPartsOfStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := three()
		r := f.start(t, "a", (&opener{}).open)
		defer r.Close(nil)
		compare := func(want State, nodes int) {
			t.Helper()
			time.Sleep(20 * time.Millisecond)
			one := r.VolumeStatus(volumeID("v1")) // first, because a follower has to fetch the view for it
			all := r.Status()
			if one.State != want || !reflect.DeepEqual(one, all.Volumes[0]) {
				t.Errorf("%+v, but it is to be %s, and Status has %+v", one, want, all.Volumes[0])
			}
			if got := r.NodeStatuses(); len(got) != nodes || !reflect.DeepEqual(got, all.Nodes) {
				t.Errorf("%+v, but there are to be %d, and Status has %+v", got, nodes, all.Nodes)
			}
			if got := r.VolumeStatus(volumeID("unknown")); !reflect.DeepEqual(got, VolumeStatus{}) {
				t.Errorf("an unknown volume has %+v", got)
			}
		}
		compare(NotLeading, 0)
		r.Lead()
		compare(Serving, 3)
		r.Follow()
		compare(NotLeading, 0)
	})
}
