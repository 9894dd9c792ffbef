package input

import "testing"

func TestDiskPathLosesOnlyItsFinalSlashes(t *testing.T) {
	for text, want := range map[string]string{"/srv/pool/": "/srv/pool", "/srv/pool//": "/srv/pool",
		"/dev/sdb": "/dev/sdb", "/srv/../pool": "/srv/../pool", "/": "/", "": ""} {
		if got := DiskPath(text); got != want {
			t.Errorf("DiskPath(%q) = %q, want %q", text, got, want)
		}
	}
}
