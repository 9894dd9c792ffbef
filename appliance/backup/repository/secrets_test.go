package repository

import (
	"strings"
	"testing"
)

func TestTypedPassphrase(t *testing.T) {
	want := NewPassphrase([]byte("seed"))
	for _, text := range []string{want, strings.ToLower(want) + " ", strings.ReplaceAll(want, "-", " "),
		strings.ReplaceAll(want, "-", "")} {
		if got := TypedPassphrase(text); got != want {
			t.Errorf("%q became %q, want %q", text, got, want)
		}
	}
	if own := "a passphrase that kopia has set"; TypedPassphrase(own) != own {
		t.Error("another kind of passphrase was changed")
	}
}
