package power

import (
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
)

func TestUPSIsStoredWithoutThePrefixOfItsServer(t *testing.T) {
	for typed, want := range map[string]string{
		"ups@10.0.0.5/24":  "ups@10.0.0.5",
		"ups@fd00::5/64":   "ups@[fd00::5]",
		"ups@10.0.0.5":     "ups@10.0.0.5",
		"ups@nut.lan:4000": "ups@nut.lan:4000",
	} {
		got, err := parseUPS(api.SetUPS{Name: typed}, config.Default().UPS)
		if err != nil || got.Name != want {
			t.Errorf("%s: got %q and the error %v, want %q", typed, got.Name, err, want)
		}
	}
}
