package debian

import (
	"os"
	"strings"
	"testing"
)

func TestRigsRunTheReleaseOfTheShippedImages(t *testing.T) {
	for file, want := range map[string]string{
		"packaging/image/root":                  "${SUITE:=" + Appliance + "}",
		"plugin/csi/deploy/Containerfile.talos": "FROM debian:" + Appliance + "-slim",
	} {
		text, err := os.ReadFile("../../../" + file)
		if err != nil {
			t.Fatal(err)
		}

		if !strings.Contains(string(text), want) {
			t.Errorf("%s should contain %s", file, want)
		}
	}
}
