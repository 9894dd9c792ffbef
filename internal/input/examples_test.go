package input

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"
)

// example is a text with its meaning, or with the cause for which it is refused. In the file, the key "page" has the
// result of the web interface where that differs on purpose.
type example struct {
	Text, Cause string
	Value       float64
	Names       []string
}

func readExamples(t testing.TB) (byKind map[string][]example) {
	file, err := os.ReadFile("testdata/examples.json")
	if err != nil {
		t.Fatal(err)
	}

	if err := json.Unmarshal(file, &byKind); err != nil {
		t.Fatal(err)
	}

	return byKind
}

// checkCause fails unless err names the cause. An empty cause expects no error.
func checkCause(t *testing.T, text string, err error, cause string) {
	t.Helper()

	if (err == nil) != (cause == "") || err != nil && !strings.Contains(err.Error(), cause) {
		t.Errorf("%q: got the error %v, want the cause %q", text, err, cause)
	}
}

func TestEachExampleIsReadOrRefusedWithItsCause(t *testing.T) {
	examples := readExamples(t)

	for kind, parser := range map[string]struct {
		read func(string) (int64, error)
		unit float64
	}{"seconds": {nanoseconds, 1e9}, "bytes": {Size, 1}, "rates": {Rate, 1}} {
		for _, x := range examples[kind] {
			got, err := parser.read(x.Text)
			checkCause(t, x.Text, err, x.Cause)

			if float64(got) != x.Value*parser.unit {
				t.Errorf("%q: got %v %s, want %v", x.Text, float64(got)/parser.unit, kind, x.Value)
			}
		}
	}

	for _, x := range examples["initiators"] {
		got, err := Initiators(x.Text)
		checkCause(t, x.Text, err, x.Cause)

		if !slices.Equal(got, x.Names) {
			t.Errorf("%q: got %q, want %q", x.Text, got, x.Names)
		}
	}
}

func TestNumbersCountInTheUnitOfTheirSetting(t *testing.T) {
	for _, c := range []struct {
		unit  Unit
		text  string
		want  int64
		cause string
	}{
		{Days, "14", 14, ""},
		{Days, "2 weeks", 14, ""},
		{Days, "36 h", 0, "no whole number of days"},
		{Seconds, "2 min", 120, ""},
		{Seconds, "400 ms", 0, "no whole number of seconds"},
		{Seconds, "-1", 0, "no duration"},
		{Bytes, "32G", 32 << 30, ""},
		{BytesPerSecond, "8 Mbit/s", 1e6, ""},
		{MiBPerSecond, "1.3 GiB/s", 1331, ""},
		{MiBPerSecond, "1.0", 0, "no whole number of MiB per second"},
		{MiBPerSecond, "512 KiB/s", 0, "less than 1 MiB per second"},
	} {
		got, err := c.unit.Count(c.text)
		checkCause(t, c.text, err, c.cause)

		if got != c.want {
			t.Errorf("%q: got %d %s, want %d", c.text, got, c.unit, c.want)
		}
	}
}
