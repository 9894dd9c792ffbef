package guestfiles

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// script has the answers of a stand-in for guestfish, by the commands with their arguments. An answer with the prefix
// "!" is an error message. Other commands succeed without output. systemtest/proxmox runs the real guestfish.
type script map[string]string

const aFile = "st_mode: 33188\nst_uid: 0\nst_gid: 0\nst_size: 2\nst_mtime_sec: 1\n"

// linux has its home directories in a volume that cannot be mounted.
func linux(changes script) script {
	s := script{
		"lvs":                               "/dev/vg/home\n",
		"vfs-type /dev/sda1":                "ext4\n",
		"vfs-type /dev/sda2":                "swap\n",
		"vfs-type /dev/sda3":                "LVM2_member\n",
		"vfs-type /dev/vg/home":             "xfs\n",
		"list-partitions":                   "/dev/sda1\n/dev/sda2\n/dev/sda3\n",
		"inspect-os":                        "/dev/sda1\n",
		"inspect-get-mountpoints /dev/sda1": "/: /dev/sda1\n/home: /dev/vg/home\n",
		"mount-ro /dev/vg/home /home":       "!bad superblock",
		"realpath /f":                       "/f\n",
		"realpath /homes":                   "!No such file",
		"lstatns /f":                        aFile,
		"download /f -":                     "hi",
	}
	maps.Copy(s, changes)
	return s
}

// serve answers commands as guestfish does. It ends at the first error of a command without the prefix "-".
func (s script) serve(in io.Reader, out, stderr io.Writer) {
	for lines := bufio.NewScanner(in); lines.Scan(); {
		words := strings.Fields(lines.Text())
		if words[0] == "echo" {
			fmt.Fprintln(out, words[1])
			continue
		}
		for i := 1; i < len(words); i++ {
			words[i], _ = strconv.Unquote(words[i])
		}
		command, goesOn := strings.CutPrefix(strings.Join(words, " "), "-")
		if message, fails := strings.CutPrefix(s[command], "!"); !fails {
			fmt.Fprint(out, s[command])
		} else if fmt.Fprintln(stderr, "*stdin*:7: libguestfs: error:", message); !goesOn {
			return
		}
	}
}

func (s script) open(t *testing.T, warnings io.Writer) (*Guest, error) {
	theirIn, in, inErr := os.Pipe()
	out, theirOut, outErr := os.Pipe()
	stderr, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	if err := errors.Join(inErr, outErr, err); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		defer theirIn.Close()
		defer theirOut.Close()
		s.serve(theirIn, theirOut, stderr)
	}()
	g := &Guest{warn: func(text string) { fmt.Fprintln(warnings, text) },
		fish: newGuestfish(t.Context(), in, out, stderr, func() { in.Close(); out.Close(); <-ended; stderr.Close() })}
	t.Cleanup(g.Close)
	return g, g.boot(nil)
}

// TestFetchFailures: a file that cannot be fetched whole gives an error that says why, and no file.
func TestFetchFailures(t *testing.T) {
	const encrypted = "is encrypted with BitLocker"
	locked := script{"vfs-type /dev/sda3": "BitLocker\n", "lvs": "", "inspect-os": ""}
	for _, c := range []struct {
		changes       script
		path          string
		fails, warned string
	}{
		{nil, "/f", "", ""},
		{nil, "vg/home:/f", "", ""},
		{nil, "/home/anna", "vg/home cannot be mounted at /home: bad superblock", ""},
		{script{"realpath /link": "/home\n"}, "/link", "vg/home cannot be mounted at /home", ""},
		{nil, "/homes", "/homes cannot be read: No such file", ""},
		{nil, "sda2:/f", "no file system sda2, only sda1 and vg/home", ""},
		{script{"realpath /": "!stop"}, "/", "stop", "vg/home cannot be mounted"},
		{script{"inspect-os": "/dev/sda1\n/dev/vg/home\n"}, "/f", "as in sda1:/f", ""},
		{script{"inspect-os": "!odd", "lvs": ""}, "/f", "", ""},
		{script{"inspect-os": "!odd"}, "/f", "as in sda1:/f", "not recognised: odd"},
		{script{"lvs": "", "vfs-type /dev/sda1": "!bad"}, "/f", "no file system that", "sda1 is left out: bad"},
		{script{"run": "!no kernel"}, "/f", "does not start", ""},
		{locked, "/f", "probably in the encrypted sda3; only the guest has the key", encrypted},
		{locked, "sda3:/f", "sda3 " + encrypted + "; only the guest has the key", encrypted},
		{locked, "sda1:/f", "", encrypted},
		{script{"download /f -": "!Input/output error"}, "/f", "Input/output error", ""},
		{script{"download /f -": "h"}, "/f", "unexpected EOF", ""},
		{script{"download /f -": "hi!"}, "/f", "longer than its size", ""},
		{script{"lstatns /f": strings.Replace(aFile, "33188", "8630", 1)}, "/f", "neither a file nor", ""},
	} {
		var warnings strings.Builder
		dir := t.TempDir()
		p, pathErr := ParsePath(c.path)
		g, err := linux(c.changes).open(t, &warnings)
		if err = errors.Join(pathErr, err); err == nil {
			_, err = g.Fetch(p, dir, func(Progress) {})
		}
		if (err == nil) != (c.fails == "") || err != nil && !strings.Contains(err.Error(), c.fails) {
			t.Errorf("%s with %q: %v, and not %q", c.path, c.changes, err, c.fails)
		}
		if got := warnings.String(); (got == "") != (c.warned == "") || !strings.Contains(got, c.warned) {
			t.Errorf("%s with %q: the warnings are %q", c.path, c.changes, got)
		}
		left, _ := os.ReadDir(dir)
		if b, _ := os.ReadFile(filepath.Join(dir, "f")); err == nil && string(b) != "hi" || err != nil &&
			len(left) > 0 {
			t.Errorf("%s with %q: the target has %v, %q", c.path, c.changes, left, b)
		}
	}
}

// FuzzAnswers replaces one answer of guestfish. Nothing may panic, and all results must have a form in JSON.
func FuzzAnswers(f *testing.F) {
	sound := linux(script{"realpath /": "/\n", "lstatns /": strings.Replace(aFile, "33188", "16877", 1),
		"ls0 / -": "f\x00"})
	commands := slices.Sorted(maps.Keys(sound))
	for i, command := range commands {
		f.Add(uint8(i), sound[command])
		f.Add(uint8(i), strings.Replace(aFile, "sec: 1", "sec: 999999999999999", 1))
	}
	f.Fuzz(func(t *testing.T, i uint8, answer string) {
		s := maps.Clone(sound)
		s[commands[int(i)%len(commands)]] = answer
		g, err := s.open(t, io.Discard)
		if err != nil {
			return
		}
		fileSystems, _ := g.FileSystems()
		entries, _ := g.List(Path{path: "/"}, func(Progress) {})
		if _, err := json.Marshal([]any{fileSystems, entries}); err != nil {
			t.Fatal(err)
		}
	})
}

func TestCheckTarget(t *testing.T) {
	dir := t.TempDir()
	if err := os.Symlink("nowhere", filepath.Join(dir, "there")); err != nil {
		t.Fatal(err)
	}
	for texts, want := range map[string]string{
		"/ /a/../b vg/home:/": "<nil>",
		"/a/there/":           "nothing is overwritten",
		"/a/x sda1:/b/x":      "have the same name",
		"/../.. /":            "have the same name",
	} {
		var paths []Path
		for text := range strings.FieldsSeq(texts) {
			p, _ := ParsePath(text)
			paths = append(paths, p)
		}
		if err := CheckTarget(dir, paths); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v", texts, err)
		}
	}
}
