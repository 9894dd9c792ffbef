package image

import (
	"os"
	"strings"
	"testing"
)

// TestVersionsListed: the list of versions of each architecture has all packages that its image names.
func TestVersionsListed(t *testing.T) {
	named, err := os.ReadFile("packages")
	if err != nil {
		t.Fatal(err)
	}
	for _, arch := range []string{"amd64", "arm64"} {
		versions, err := os.ReadFile("versions." + arch)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(named)) {
			line = strings.TrimPrefix(strings.TrimPrefix(line, arch+":"), "witness:")
			if strings.ContainsAny(line, "#:") {
				continue
			}
			for name := range strings.FieldsSeq(line) {
				if !strings.Contains("\n"+string(versions), "\n"+name+" ") {
					t.Errorf("versions.%s lacks %s", arch, name)
				}
			}
		}
	}
}
