package private

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"io/fs"
	"log/slog"
	"strings"
	"testing"
)

func TestNoWayOfWritingShowsAValue(t *testing.T) {
	for _, value := range []any{Path("staff/secret.odt"), URL("https://secret:secret@host/secret?key=secret"),
		URL("https://secret@host"), URL("secret"), Because(fs.ErrExist, "%s", Path("secret"))} {
		var out bytes.Buffer
		fmt.Fprintf(&out, "%v %s %q %+v", value, value, value, []any{value})
		json.NewEncoder(&out).Encode(value)
		slog.New(slog.NewTextHandler(&out, nil)).Info("", "value", value)
		slog.New(slog.NewJSONHandler(&out, nil)).Info("", "value", value)

		if strings.Contains(out.String(), "secret") {
			t.Errorf("expected nothing of the secret, got %s", &out)
		}
	}
}

func TestURLShowsItsServer(t *testing.T) {
	for address, want := range map[URL]string{"https://hooks.example/T0/B0": "https://hooks.example/...",
		"https://h?key=1": "https://h/...", "smtps://mail.example:465": "smtps://mail.example:465", "": ""} {
		if got := address.String(); got != want {
			t.Errorf("expected %q, got %q", want, got)
		}
	}
}

func TestSecretsAreHiddenHoweverAServerRepeatsThem(t *testing.T) {
	secrets := URL("https://secret-user:secret%20word@host/dav/secret1%3Csecret2/?key=secret3").Secrets()

	for _, reply := range []string{"/DAV/SECRET1<SECRET2/x", "secret1%3Csecret2", html.EscapeString("secret1<secret2"),
		"secret-user", "secret word", "key=secret3"} {
		if got := Hide(reply, secrets...); strings.Contains(strings.ToLower(got), "secret") {
			t.Errorf("expected no secret of %q, got %q", reply, got)
		}
	}
}

func TestRevealShowsThePathsOfAnError(t *testing.T) {
	inner := Because(fs.ErrExist, "%s exists", Path("a"))
	err := Because(inner, "%s: %v", Path("b"), inner)

	if got := Reveal(err); got != "b: a exists" || !errors.Is(err, fs.ErrExist) {
		t.Errorf("expected both names and the cause, got %q", got)
	}
}

func TestNamesInTheLogCanBeRemoved(t *testing.T) {
	var out bytes.Buffer
	for _, handler := range []slog.Handler{slog.NewTextHandler(&out, nil), slog.NewJSONHandler(&out, nil)} {
		out.Reset()
		slog.New(handler).Info("lost", LogAttr("secret", "\"\\\nsecret"), "share", "office")

		got := string(HideInLog(out.Bytes()))
		if !strings.Contains(out.String(), "secret") || strings.Contains(got, "secret") ||
			!strings.Contains(got, "office") {
			t.Errorf("expected only the names to go from %q, got %q", &out, got)
		}
	}
}

// The texts are those of 0.5.0. The event log cuts long ones off.
func TestLegacyTextsAreHiddenWhereverTheyEnd(t *testing.T) {
	for _, text := range []string{
		`node n1 could not back up the catalog: https://h/s/§/b.json did not accept the backup: 507 Full "no /s/§"`,
		`node n1 could not back up the catalog: the backup was not sent to https://h/§/b.json: no answer in time`,
		`no replica can read 4 KiB of volume s, in the files "/§", "/\"§\\" and "/§ and §"; restore that data`,
		`no replica can read 4 KiB of snapshot a of volume s, in the file "/§"; delete it`,
		`the restore of snapshot a in share s brought back 2 files; clients were using 2 files, which did not ` +
			"change: /§, /\n§",
		`1 file of snapshot a did not come back to s, because some of their data cannot be read or written: /§; all`,
		`the backup cannot be read in "/§" "/§" and 3 more`,
		`a file has the name of a directory: /§ is no directory`,
	} {
		for end := range len(text) + 1 {
			if got := HideStored(text[:end]); strings.Contains(got, "§") {
				t.Errorf("expected no § of %q, got %q", text[:end], got)
			}
		}
	}

	const loss = `no replica can read 4 KiB of volume s, in the file %s; restore that data`
	if got, want := HideStored(fmt.Sprintf(loss, `"/a"`)), fmt.Sprintf(loss, Hidden); got != want {
		t.Errorf("expected %q, got %q", want, got)
	}
}
