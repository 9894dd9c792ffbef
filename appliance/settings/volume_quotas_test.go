package settings

import (
	"errors"
	"maps"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

func TestQuotasAreReadIntoOneForm(t *testing.T) {
	const typed = `{"default":"1024 MiB","007":"1.5G","8":"unlimited","9":"none","10":"5000 bytes"}`
	const want = `{"10":"5000B","7":"1536M","8":"unlimited","default":"1G"}`

	if got, err := quotasRow().Parse(typed); got != want || err != nil {
		t.Errorf("got %s (%v), want %s", got, err, want)
	}
}

func TestDoubtfulQuotasAreRefused(t *testing.T) {
	for _, value := range []string{
		`{"anna":"1G"}`, `{"":"1G"}`, `{"-1":"1G"}`, `{"4294967295":"1G"}`, `{"4294967296":"1G"}`, `{"1":"0"}`,
		`{"1":"20"}`, `{"1":""}`, `{"1":"-1G"}`, `{"1":"much"}`, `{"1":"1G","01":"2G"}`, `{"1":1}`, `[]`,
	} {
		if got, err := ParseQuotas(value); err == nil {
			t.Errorf("%s is read as %v, want an error", value, got)
		}
	}
}

func TestLUNTakesNoQuotas(t *testing.T) {
	settings := api.VolumeSettings{Quotas: map[string]string{"default": "1G"}}

	_, err := newRig(t).calls.SetVolume(t.Context(), "request", "vm1", settings)
	if !errors.Is(err, catalog.ErrNoShare) {
		t.Errorf("got %v, want that vm1 is no share", err)
	}
}

func FuzzParseQuotas(f *testing.F) {
	f.Add(`{"default":"1G","7":"unlimited","8":"4097"}`)

	f.Fuzz(func(t *testing.T, value string) {
		quotas, err := ParseQuotas(value)
		if err != nil {
			return
		}

		if again, err := ParseQuotas(asJSON(quotaTexts(quotas))); err != nil || !maps.Equal(again, quotas) {
			t.Errorf("got %v (%v) from the written form, want %v", again, err, quotas)
		}
	})
}

// A share that has become a standby volume keeps its quotas, and its clones begin without a file tree.
func TestCloneOfAFormerShareAsksForNoQuotas(t *testing.T) {
	former := Owner{State: catalog.Empty(), Volume: catalog.Volume{UserQuotas: catalog.UserQuotas{1000: 4096}}}

	if got := ForClone(former, api.NewClone{})[Quotas]; got != "" {
		t.Errorf("got the quotas %s, want none, because the catalog would refuse the clone", got)
	}
}
