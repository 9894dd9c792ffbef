package event

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"
)

var update = flag.Bool("update", false, "rewrite the golden file, and the lists of docs/EVENTS.md")

func read(t *testing.T, file string) string {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// holds checks that a file has this content. With -update it writes the file.
func holds(t *testing.T, file, content string) {
	t.Helper()
	if *update {
		if err := os.WriteFile(file, []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if d := gocmp.Diff(strings.Split(read(t, file), "\n"), strings.Split(content, "\n")); d != "" {
		t.Errorf("%s differs from the table; -update writes it:\n%s", file, d)
	}
}

// constants returns the values of the constants in a file of this package.
func constants(t *testing.T, file string) (all []string) {
	t.Helper()
	for _, m := range regexp.MustCompile(`(?:Kind|Case) = "([a-z-]+)"`).FindAllStringSubmatch(read(t, file), -1) {
		all = append(all, m[1])
	}
	return all
}

// kindConstants returns the values of all constants of the type Kind.
func kindConstants(t *testing.T) (all []string) {
	t.Helper()
	files, err := filepath.Glob("rows_*.go")
	if err != nil {
		t.Fatal(err)
	}

	for _, file := range files {
		all = append(all, constants(t, file)...)
	}

	return all
}

// examples returns arguments with all that a kind may use, and with only what kinds cannot do without.
func examples() (full, least Args) {
	at := time.Date(2026, 12, 21, 8, 0, 0, 0, time.UTC)
	least = Args{By: "user alice", Did: "DID", Call: "CALL", Volume: "vm1", Node: "pm1", Pool: "/pool",
		Address: "192.0.2.9", Target: "TARGET", Failure: "process", Profile: "esxi", Count: 1, Epoch: 7, Offset: 4096,
		Bytes: 1 << 20, Seconds: 21, Wait: 60, Since: at, Until: at.Add(21 * time.Second), Nodes: []string{"pm1"}}
	full = least
	full.From, full.To, full.Snapshot, full.Parent, full.Name, full.Network = "FROM", "TO", "monday", "base", "NAME",
		"hosts"
	full.IsShare, full.IsLeader, full.IsRead, full.IsAlone = true, true, true, true
	full.Nodes, full.Snapshots, full.Read = []string{"pm1", "pm2"}, []string{"a", "b"}, []string{"b"}
	full.Damaged, full.Exports = []string{"c"}, []Export{{"lun map", "h --lun 1"}}
	full.Count, full.Others, full.Wanted, full.Deleted, full.Percent, full.Index = 2, 3, 4, 5, 85, 99
	full.Total, full.Repaired, full.Unreadable, full.Differing = 2<<20, 10, 20, 30
	full.NFSSeconds, full.Why, full.Error = new(1.4), "WHY", "ERROR"
	return full, least
}

// TestTexts compares all texts that each kind can have with a golden file. The capital words stand for arguments.
func TestTexts(t *testing.T) {
	var out strings.Builder
	full, least := examples()
	for _, kind := range kindConstants(t) {
		r := RowOf(Kind(kind))
		if r.Text == nil || r.Means == "" || r.Level == "" {
			t.Fatalf("the kind %s has no complete row", kind)
		}
		fmt.Fprintf(&out, "%s (%s%s)\n", kind, r.Level, when(r.IsTechnical, ", technical"))
		seenTexts := map[string]bool{}
		for _, c := range append([]string{""}, constants(t, "cases.go")...) {
			for _, a := range []Args{full, least} {
				a.Case = Case(c)
				if text := r.Text(a); !seenTexts[text] {
					seenTexts[text] = true
					fmt.Fprintf(&out, "   %s %s\n", when(c != "", " ["+c+"]"), text)
				}
			}
		}
		if r.Remedy != nil {
			fmt.Fprintf(&out, "    remedy: %+v\n", r.Remedy(full))
		}
	}
	if strings.Contains(out.String(), "%!") || len(rows()) != len(kindConstants(t)) {
		t.Error("a text has a wrong verb, or a row has no constant")
	}
	holds(t, "testdata/texts.txt", out.String())
}

// TestManual: the lists of events in the manual are made from the rows.
func TestManual(t *testing.T) {
	const file = "../../docs/EVENTS.md"
	manual := read(t, file)
	put := func(title, block string) { // the block is the first paragraph below the title
		title = "### " + title + "\n"
		before, rest, found := strings.Cut(manual, title)
		if !found {
			t.Fatalf("the manual lacks %q", title)
		}
		_, rest, _ = strings.Cut(rest, "\n\n")
		manual = before + title + block + "\n" + rest
	}
	for _, s := range Table() {
		list := ""
		for _, r := range s.Rows {
			mark := cmp.Or(when(r.IsTechnical, " (technical)"), when(r.Level != Info, " ("+string(r.Level)+")"))
			list += item(fmt.Sprintf("`%s`%s: %s %s", r.Kind, mark, r.Means, r.Advice))
		}
		put(s.Title, list)
	}
	holds(t, file, manual)
}

// item returns an item of a list in the manual, in lines of at most 120 columns.
func item(words string) string {
	text, line := "", "-"
	for word := range strings.FieldsSeq(words) {
		if len(line)+1+len(word) > 120 {
			text, line = text+line+"\n", " "
		}
		line += " " + word
	}
	return text + line + "\n"
}

// TestEncode: arguments are read as they were written. Those that are too long keep the names that code needs.
func TestEncode(t *testing.T) {
	full, _ := examples()
	if got := Decode(full.Encode()); !reflect.DeepEqual(got, full) {
		t.Errorf("%+v", got)
	}
	full.Error = strings.Repeat("x", MaxEncoded)
	if got := Decode(full.Encode()); got.Error != "" || got.Snapshot != full.Snapshot {
		t.Errorf("%+v", got)
	}
	full.Name = full.Error
	if got := Decode(full.Encode()); got.Name != "" || got.Volume != full.Volume {
		t.Errorf("%+v", got)
	}
	if got := Decode(`{"count":"many","later":1,"volume":"v"}`); got.Volume != "v" {
		t.Errorf("of a later release: %+v", got)
	}
}

// TestGuidance: each kind that is notified by default has a Guidance of its own, in all its cases.
func TestGuidance(t *testing.T) {
	full, least := examples()
	for kind, row := range rows() {
		for _, c := range append([]string{""}, constants(t, "cases.go")...) {
			for _, a := range []Args{full, least, {}} {
				a.Case = Case(c)
				g, isTrouble := Event{Kind: kind, Args: a}.Guidance()
				if !isTrouble && row.Level != Info || !strings.HasSuffix(g.Effect, ".") ||
					!strings.HasSuffix(g.Do, ".") || strings.Contains(g.Headline+g.Effect+g.Do, "pmsapp ") {
					t.Fatalf("%s [%s] needs an effect and a next step in its row: %+v", kind, c, g)
				}
			}
		}
	}
}

// TestDiskNames: no text has the path of a pool whose disk has a name.
func TestDiskNames(t *testing.T) {
	a, _ := examples()
	a.Disks = map[string]string{a.Pool: "disk sdb", a.From: "disk sdc", a.To: "disk sdd"}
	path := regexp.MustCompile(a.Pool + "|pool (FROM|TO)")
	for kind := range rows() {
		for _, c := range append([]string{""}, constants(t, "cases.go")...) {
			a.Case = Case(c)
			e := Event{Kind: kind, Args: a}
			if g, _ := e.Guidance(); path.MatchString(e.Text() + g.Headline + g.Effect + g.Do) {
				t.Fatalf("%s [%s]: %s; %+v", kind, c, e.Text(), g)
			}
		}
	}
}

func TestBadBlockIsNoFailedDisk(t *testing.T) {
	for length, want := range map[int64]string{
		4096: "the disk on node pm1 has unreadable or corrupt blocks of volume vm1",
		0:    "the disk on node pm1 has failed, and volume vm1 has a replica there",
	} {
		e := Event{Kind: DiskError, Args: Args{Volume: "vm1", Node: "pm1", Offset: 8192, Bytes: length}}
		if got := e.Text(); got != want {
			t.Errorf("an error about %d bytes reads %q, want %q", length, got, want)
		}
	}
}
