package standby

import (
	"fmt"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

const templateBytes = 128 * chunkSize

// addTemplate gives the office a template with ten linked clones, one of which is written to.
func (w *world) addTemplate() ids.Volume {
	template := w.addVolume(w.office, "template", 4<<20)
	w.noise(w.office, template, 0, templateBytes/chunkSize)

	gold := catalog.TakeSnapshot{Group: ids.New(), Name: "gold", By: catalog.ByPerson}
	if err := w.office.leader.Snapshot(w.ctx, []ids.Volume{template}, gold); err != nil {
		w.fail("making the snapshot: %v", err)
	}
	x, _ := w.office.st.SnapshotOf(template, gold.Name)

	for i := range 10 {
		id := ids.NewVolume()
		id[0] = byte(i + 1) // The clone that is written to has the lowest id, which must not make it the template.
		v := catalog.Volume{ID: id, Name: fmt.Sprint("linked", i), Logical: 512,
			Source: &catalog.CloneSource{Volume: template, Snapshot: x.ID, Size: x.Size}}
		if err := w.office.create(v, x.Size); err != nil {
			w.fail("making a clone: %v", err)
		}
	}
	w.noise(w.office, w.office.volume("linked0").ID, 7, 1)

	return template
}

func TestLinkedClonesBeginFromTheCopyOfTheirTemplate(t *testing.T) {
	for name, prepare := range map[string]func(*world){
		"a paired template":  func(*world) {},
		"a deleted template": func(w *world) { w.office.trash("template") },
	} {
		simulate(t, func(t *testing.T, w *world) {
			w.addTemplate()
			prepare(w)

			token := w.invite(w.office)
			plan, err := w.home.leader.m.PairStandby(w.ctx, api.NewRequest(), api.PairStandby{Token: token})
			if err != nil {
				t.Fatal(err)
			}

			before := w.sent
			w.catchUp(w.office, w.home)
			sent := float64(w.sent - before)

			if ratio := sent / templateBytes; ratio < 1 || ratio > 1.3 {
				t.Errorf("with %s the template travels %.2f times, want 1 to 1.3", name, ratio)
			}
			if ratio := float64(plan.Bytes) / sent; ratio < 0.8 || ratio > 1.25 {
				t.Errorf("with %s the estimate is %.2f times what travels, want 0.8 to 1.25", name, ratio)
			}
			w.move(w.office, w.home)
		})
	}
}

func TestNewCloneOfADeletedTemplateBeginsFromTheCopyOfASibling(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		template := w.addTemplate()
		w.catchUp(w.office, w.home)

		x, _ := w.office.st.SnapshotOf(template, "gold")
		v := catalog.Volume{ID: ids.Volume{0, 1}, Name: "newest", Logical: 512,
			Source: &catalog.CloneSource{Volume: template, Snapshot: x.ID, Size: x.Size}}
		if err := w.office.create(v, x.Size); err != nil {
			t.Fatal(err)
		}
		w.office.trash("template")

		before := w.sent
		w.catchUp(w.office, w.home)
		if sent := w.sent - before; sent > templateBytes/4 {
			t.Errorf("%d bytes travel, want far less than the template's %d", sent, templateBytes)
		}
	})
}

func TestClonesDoNotWaitForATemplateThatIsUnavailable(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.office.unserved[w.addTemplate()] = true
		w.nextRun()

		if got := behindIn(w.home.newest()); len(got) != 1 {
			t.Errorf("the newest point lacks %q, want only the template", got)
		}
	})
}
