package sitefile

import (
	"fmt"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/appliance/api"
)

const sample = `hosts:
  esx1:
    iqns: [iqn.2026-11.example:esx1]
volumes:
  vm1:
    size: 1G
    note: Müller
    scratch: true
    maps:
      esx1:
        lun: 3
`

// describe returns the description of a cluster that has exactly what a file has.
func describe(f File) (d api.SiteDescription) {
	d.Cluster = strings.Repeat("1", 32)

	for _, o := range f.objects {
		described := api.SiteObject{Path: o.path, Values: o.values, Secrets: map[string]string{}}
		for field, file := range o.secrets {
			if file != "" {
				described.Secrets[field] = d.Digest("content of " + file)
			}
		}
		d.Objects = append(d.Objects, described)
	}

	return d
}

func mustRead(t testing.TB, text string) File {
	t.Helper()

	f, err := Read(strings.NewReader(text))
	if err != nil {
		t.Fatalf("expected a valid file, got %v in:\n%s", err, text)
	}

	return f
}

func TestFileMeansTheSameHoweverItIsSaved(t *testing.T) {
	wide := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(sample)) {
		wide = append(wide, byte(unit), byte(unit>>8))
	}

	for name, text := range map[string]string{
		"CRLF":             strings.ReplaceAll(sample, "\n", "\r\n"),
		"byte order mark":  "\ufeff" + sample,
		"UTF-16":           string(wide),
		"document markers": "---\n" + sample + "---\n",
		"trailing blanks":  strings.ReplaceAll(sample, "\n", "  \n\n"),
		"other spellings": strings.NewReplacer("1G", "1024 MiB", "true", "Yes", "3", "'03'",
			"[iqn.2026-11.example:esx1]", "IQN.2026-11.example:ESX1").Replace(sample),
		"YAML 1.2":  "# a site\n%YAML 1.2\n---\n" + sample,
		"anchors":   "x-defaults: &small {size: 1G}\n" + strings.Replace(sample, "size: 1G", "<<: *small", 1),
		"merge key": strings.Replace(sample, "size: 1G", "<<: {size: 1G, note: overridden}", 1),
	} {
		if diff := cmp.Diff(describe(mustRead(t, sample)), describe(mustRead(t, text))); diff != "" {
			t.Errorf("%s changes the meaning (-want +got):\n%s", name, diff)
		}
	}
}

func TestMistakeIsReportedWithItsLine(t *testing.T) {
	for text, want := range map[string]string{
		"":                                                      "it is empty",
		"# only a comment\n":                                    "it is empty",
		"- volumes":                                             "line 1: expected lines",
		"volume: {}":                                            `line 1: unknown key "volume"`,
		"volumes:\n  a:\n\tsize: 1G":                            "line 3: found character",
		"volumes:\n  a:\n    sise: 1G":                          `line 3: unknown key "sise"; here, the keys are size`,
		"volumes:\n  a:\n  a:":                                  `line 3: "a" appears twice`,
		"volumes:\n  a/b:":                                      `line 2: volume "a/b"`,
		"volumes:\n  a:\n    size: 20":                          "line 3: size: ",
		"volumes:\n  a:\n    size: [1G]":                        "line 3: size: expected a single value",
		"volumes:\n  a:\n    note:":                             "line 3: note: it is empty",
		"volumes:\n  a:\n    note: !vault x":                    "line 3: note: the tag !vault",
		"volumes:\n  a:\n    durability: ram":                   `line 3: durability: "ram" is not disk or memory`,
		"volumes:\n  a: &a\n    <<: *a":                         "line 2: ",
		"volumes:\n---\nshares:":                                "line 2: a second document",
		"hosts:\n  a:\n    addresses: []":                       "line 3: addresses: it is empty",
		"hosts:\n  a:\n    chap_user: ''":                       "line 3: chap_user: it is empty",
		"hosts:\n  a:\n    chap_secret: SECRET":                 `line 3: unknown key "chap_secret"`,
		"volumes:\n  a:\n    size: 1024":                        `line 3: size: "1024" has no unit`,
		"settings:\n  resync_limit: 100":                        `line 2: resync_limit: "100" has no unit`,
		"volumes:\n  a:\n    note: M\xfcller":                   "line 3: it is not UTF-8",
		"shares: {a: {quotas: {default: 20971520}}}":            `"20971520" has no unit`,
		"pools: {a: {/srv/pool: {reserve: 10}}}":                `reserve: "10" has no unit`,
		"format: 2":                                             "line 1: format: this program knows only",
		"cluster: main":                                         "line 1: cluster: ",
		"format: 1\nusers:":                                     "line 2: users: it is empty",
		"format: 1\nshares: {a: {rules: {}}}":                   "line 2: rules: it is empty",
		"format: 1\nvolumes: {a: {export: }}":                   "line 2: export: it is empty",
		"format: 1\nvolumes: {a: {note: ''}}":                   "line 2: note: it is empty",
		"format: 1\nvolumes: {a: {labels: {}}}":                 "line 2: labels: it is empty",
		"format: 1\nvolumes: {a: none}":                         "line 2: volume a: a file never removes that",
		"timeouts:\n  hold_timeout: 1s":                         "line 2: hold_timeout: 1s is not",
		"receivers:\n  a:\n    url: https://example.com/SECRET": "line 3: url: it takes only a server",
	} {
		_, err := Read(strings.NewReader(text))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("%q gives the error %v, want %q and no secret", text, err, want)
		}
	}
}

func TestAliasesCannotMultiplyTheWork(t *testing.T) {
	text := "volumes:\n  v0: &v0 {size: 1G}\n"
	for i := range maxMergeDepth {
		text += fmt.Sprintf("  v%d: &v%[1]d {<<: [%s]}\n", i+1, strings.Repeat(fmt.Sprintf("*v%d,", i), 9))
	}

	if _, err := Read(strings.NewReader(text)); err == nil {
		t.Error("a file that expands to billions of nodes was read, want an error")
	}
}

// FuzzRead checks that a cluster which has what a valid file says is exported to a file that plans no change.
func FuzzRead(f *testing.F) {
	f.Add(sample)
	f.Add("format: 1\nheartbeat: none\nvolumes: {a: {size: 1536B, note: !!str none, maps: none, labels: none}}")
	f.Add("volumes: {'010': {size: 1G, note: \"a\\r\\n b \", labels: {'<<': '~', 'null': '1:30'}}}")
	f.Add("shares: {s: {size: 1G, mode: 0750, owner: '1:2', rules: {'10.0.*.*': {squash: none}}}}")
	f.Add("schedules: {s: {volumes: '*', every: 1w, at: '2:30'}}\ntimeouts: {hold_timeout: 1m}")
	f.Add("settings: {over_subscription: 1e1, traffic_encryption: no}\nusers: {a: &a {role: admin}, b: {<<: *a}}")
	f.Add("repositories: {r: {address: 's3://example.com/b', limit: 1M}}\nreceivers: {m: {url: 'smtp://a:25'}}")

	f.Fuzz(func(t *testing.T, text string) {
		file, err := Read(strings.NewReader(text))
		if err != nil {
			return
		}

		noSecrets := func(string, string) (string, error) { return "", errEmpty }
		_, _ = file.Compare(api.SiteDescription{}, noSecrets) // It must not panic.

		site := describe(file)
		exported, err := Write(site)
		if err != nil {
			t.Fatal(err)
		}

		plan, err := mustRead(t, string(exported)).Compare(site, noSecrets)
		if err == nil && plan.Changed {
			t.Errorf("the export plans %+v, want no change:\n%s", plan.Steps, exported)
		}
	})
}

func TestTextBehindAliasesCountsForTheLimit(t *testing.T) {
	file := func(aliases int) *strings.Reader {
		text := "volumes:\n  vm1:\n    size: 1G\n    labels:\n      k: &x " + strings.Repeat("a", 1<<20) + "\n"
		for i := range aliases {
			text += fmt.Sprintf("      k%d: *x\n", i)
		}

		return strings.NewReader(text)
	}

	const refusal = "more than a cluster can have"
	if _, err := Read(file(100)); err == nil || !strings.Contains(err.Error(), refusal) {
		t.Errorf("expected 100 MiB behind aliases to be refused, got %.200v", err)
	}
	if _, err := Read(file(2)); err != nil && strings.Contains(err.Error(), refusal) {
		t.Errorf("expected a few aliases to stay below the limit, got %.200v", err)
	}
}

func TestModeThatAnsibleHasMadeDecimalIsRefused(t *testing.T) {
	for _, meant := range []int{0o700, 0o750, 0o755, 0o770, 0o775, 0o777, 0o1777, 0o2770, 0o2775} {
		if got, err := parseMode(fmt.Sprint(meant)); err == nil {
			t.Errorf("expected %d, which is %#o in decimal, to be refused, got %s", meant, meant, got)
		}
	}

	for mode := range 0o10000 {
		octal := fmt.Sprintf("%03o", mode)
		if got, err := parseMode(showMode(octal)); err != nil || got != octal {
			t.Fatalf("expected the exported mode %s to be read again, got %s and %v", octal, got, err)
		}
	}
}

func TestJSONWithEscapesIsRead(t *testing.T) {
	f := mustRead(t, `{"volumes": {"a": {"note": "a\/b \ud83d\ude00 \\ud83d"}}}`)

	if got, want := f.objects[0].values["note"], `a/b 😀 \ud83d`; got != want {
		t.Errorf("expected the note %q, got %q", want, got)
	}
}

func TestExportQuotesWhatOtherReadersTakeForNumbersOrDates(t *testing.T) {
	for _, text := range []string{"12:30:45.5", "1:30", "1_000", "-1:30", "0x_1f", "2026-1-5 10:00:00 -5", "1_0.5"} {
		exported, err := Write(describe(mustRead(t, fmt.Sprintf("volumes: {a: {labels: {k: %q}}}", text))))
		if want := fmt.Sprintf("k: %q", text); err != nil || !strings.Contains(string(exported), want) {
			t.Errorf("expected %s in the export, got %v and\n%s", want, err, exported)
		}
	}
}

func TestTextNoneSurvivesAnExport(t *testing.T) {
	exported, err := Write(describe(mustRead(t, "volumes: {a: {note: none}}")))
	if err != nil {
		t.Fatal(err)
	}

	if got := mustRead(t, string(exported)).objects[0].values["note"]; got != "none" {
		t.Errorf("expected the note none, got %q from\n%s", got, exported)
	}
}

func TestPoolMayHaveASlashAndTheSizeZero(t *testing.T) {
	got := describe(mustRead(t, "pools: {node1: {/srv/pool/: {size: 0}}}"))
	want := describe(mustRead(t, "pools: {node1: {/srv/pool: {size: none}}}"))

	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("expected the same pool, got this difference:\n%s", d)
	}
}
