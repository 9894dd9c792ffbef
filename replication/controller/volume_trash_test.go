package controller

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestBackFromTrash: a volume is restored under the leader that has served it. It is served again, and the mirrors of
// other volumes stay open.
func TestBackFromTrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, o := three(), &opener{}
		f.w.keeps = true
		r := f.start(t, "a", o.open)
		defer r.Close(nil)
		r.Lead()
		time.Sleep(20 * time.Millisecond)
		if err := r.DeleteVolume(t.Context(), DeleteVolume{Volume: volumeID("v1"), Keep: time.Hour}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		first, other := o.get("v1"), o.get("v2")
		f.mu.Lock()
		f.w.untrash(volumeID("v1"), true)
		f.mu.Unlock()
		r.ViewChanged()
		time.Sleep(20 * time.Millisecond)
		if st := r.Status(); st.Epoch != 1 || state(r, "v1") != Serving || o.get("v1") == first {
			t.Errorf("it is not served again under epoch 1: %+v", st)
		}
		select {
		case <-other.done:
			t.Error("the mirror of another volume was closed")
		default:
		}
	})
}
