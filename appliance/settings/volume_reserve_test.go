package settings

import (
	"context"
	"errors"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// fullSchedules admits no volume that needs backups.
type fullSchedules struct{}

func (fullSchedules) AdmitVolume(_ context.Context, v catalog.Volume) (func(), error) {
	if v.NeedsNoBackup() {
		return func() {}, nil
	}

	return nil, api.ErrConflict
}

func TestLabelAgainstBackupsStaysIfTheSchedulesAreFull(t *testing.T) {
	r := newRig(t)
	r.calls.Schedules = fullSchedules{}

	set := func(values Values) error {
		return r.calls.Set(t.Context(), ids.New().String(), r.owner(OfVolume), values)
	}

	for _, values := range []Values{{"labels": `{"a":"b"}`}, {"labels": `{"backup":"none"}`}, {"note": "a note"}} {
		err := set(values)
		if err != nil {
			t.Fatalf("expected %v to be set, got %v", values, err)
		}
	}

	for _, labels := range []string{`{}`, `{"backup":"daily"}`} {
		err := set(Values{"labels": labels})
		if !errors.Is(err, api.ErrConflict) || r.owner(OfVolume).Volume.Labels["backup"] != "none" {
			t.Errorf("expected the labels %s to be refused, got %v", labels, err)
		}
	}
}
