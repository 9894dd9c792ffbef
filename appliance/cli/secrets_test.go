package cli

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// open is a standard input that does not end, like that of a terminal. Reading on after the last line would wait
// forever, so it panics.
type open struct{ io.Reader }

func (o open) Read(p []byte) (int, error) {
	n, err := o.Reader.Read(p)
	if err == io.EOF {
		panic("reads on after the last line")
	}
	return n, err
}

func TestSecretsAsSaved(t *testing.T) {
	const want = "Secret12345678"
	utf16 := "\xff\xfe"
	for _, c := range want + "\r\n" {
		utf16 += string(c) + "\x00"
	}
	for name, c := range map[string]struct{ saved, note string }{
		"plain": {want + "\n", ""}, "no end": {want, ""}, "CRLF": {want + "\r\n", ""},
		"mark":   {"\ufeff" + want + "\r\n", ""},
		"UTF-16": {utf16, ""}, "a blank": {want + " \n", "a blank after it"}, "no-break space": {
			want + "\u00a0\n", "a no-break space after it"},
	} {
		file := filepath.Join(t.TempDir(), "secret")
		if err := os.WriteFile(file, []byte(c.saved), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, from := range []string{file, ""} {
			var printed strings.Builder
			e := &env{In: strings.NewReader(c.saved), Err: &printed}
			got, err := chapSecrets(e, from, 1)
			if err != nil || got[0] != want || !strings.Contains(printed.String(), c.note) ||
				(c.note == "") != (printed.Len() == 0) {
				t.Errorf("%s from %q: %q, %v; told %q", name, from, got, err, printed.String())
			}
		}
	}
}

func TestSecretsAreTyped(t *testing.T) {
	e := &env{In: open{strings.NewReader("first1234567\nsecond123456\n")}, Err: io.Discard}
	if got, err := chapSecrets(e, "", 2); err != nil || got[0] != "first1234567" || got[1] != "second123456" {
		t.Errorf("%q, %v", got, err)
	}
	for _, bad := range []string{"", "short\n", "first1234567\n"} {
		if got, err := chapSecrets(&env{In: strings.NewReader(bad), Err: io.Discard}, "", 2); err ==
			nil {
			t.Errorf("%q gave %q", bad, got)
		}
	}
}
