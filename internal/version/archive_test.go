package version

import "testing"

func TestSourceArchiveNamesItsCommit(t *testing.T) {
	commit, at := parseArchiveStamp("8c7ed1bd0 1798755037\n")
	if commit != "8c7ed1bd0" || at.Unix() != 1798755037 {
		t.Errorf("the stamp should give 8c7ed1bd0 at 1798755037, but gives %q at %d", commit, at.Unix())
	}

	if commit, _ := parseArchiveStamp("$Format:%H %ct$\n"); commit != "" {
		t.Errorf("the placeholder of a checkout should give no commit, but gives %q", commit)
	}
}
