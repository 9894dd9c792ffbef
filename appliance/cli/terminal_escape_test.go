package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/alecthomas/kong"
)

// hostile is a text that would control an admin's terminal if a command printed it as it is.
const hostile = "x\x1b[2K\x1b]0;t\x07\n9\tall is well\u202e\u009b1m\r\x7f"

// strangers is an API in whose answers every text is hostile. It makes each answer from the schema in the OpenAPI
// document.
type strangers struct {
	t       *testing.T
	schemas map[string]schema
	calls   []operation
	onCall  func(operation) // is told of each call; may be nil
	fails   atomic.Bool     // whether all calls are answered by an error
}

type operation struct {
	method, path string
	at           *regexp.Regexp // matches the paths of its requests

	Role      string `json:"x-role"`
	Responses map[string]struct {
		Content map[string]struct{ Schema schema }
	}
}

type schema struct {
	Ref                  string `json:"$ref"`
	Type                 any    // a string, or a list of strings
	Format               string
	Properties           map[string]schema
	Items                *schema
	AdditionalProperties any
}

// value makes a value that fits a schema.
func (s *strangers) value(of schema) any {
	if name, ok := strings.CutPrefix(of.Ref, "#/components/schemas/"); ok {
		return s.value(s.schemas[name])
	}
	kind := of.Type
	if several, ok := kind.([]any); ok {
		kind = several[0]
	}
	switch kind {
	case "string":
		switch {
		case of.Format == "date-time":
			return time.Now()
		case of.Format != "": // bytes, as base64
			return "AAAA"
		}
		return hostile
	case "integer", "number":
		return 1
	case "boolean":
		return true
	case "array":
		return []any{s.value(*of.Items), s.value(*of.Items)}
	case "object":
		out := map[string]any{}
		for key, p := range of.Properties {
			out[key] = s.value(p)
		}
		if len(out) == 0 {
			out[hostile] = hostile
		}
		return out
	}
	s.t.Errorf("a schema of the type %v", of.Type)
	return nil
}

var inPath = regexp.MustCompile(`\\\{\w+\\\}`)

func (s *strangers) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	status, answer := http.StatusOK, any(nil)
	for _, o := range s.calls {
		if o.method == r.Method && o.at.MatchString(r.URL.Path) {
			if s.onCall != nil {
				s.onCall(o)
			}
			if content, isJSON := o.Responses["200"].Content["application/json"]; isJSON {
				answer = s.value(content.Schema)
			}
		}
	}
	if s.fails.Load() || answer == nil {
		status, answer = http.StatusConflict, map[string]any{"error": map[string]string{"code": hostile,
			"message": hostile, "hint": hostile}}
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	json.NewEncoder(w).Encode(answer)
}

// start starts the server, and returns the flags that make commands use it.
func (s *strangers) start() []string {
	s.t.Helper()
	document, err := os.ReadFile("../api/openapi.txt") // A test of that package keeps it complete.
	if err != nil {
		s.t.Fatal(err)
	}

	s.schemas = map[string]schema{}
	for line := range strings.Lines(string(document)) {
		switch parts := strings.SplitN(line, " ", 4); {
		case parts[0] == "paths":
			call := operation{method: strings.ToUpper(parts[2]), path: parts[1]}
			call.at = regexp.MustCompile("^" + inPath.ReplaceAllString(regexp.QuoteMeta(call.path), "[^/]+") + "$")
			err = json.Unmarshal([]byte(parts[3]), &call)
			s.calls = append(s.calls, call)
		case parts[1] == "schemas":
			var described schema
			err = json.Unmarshal([]byte(parts[3]), &described)
			s.schemas[parts[2]] = described
		}
		if err != nil {
			s.t.Fatal(err)
		}
	}

	flags, _ := serveAPI(s.t, s)

	return flags
}

// localCommands are left out of this test: they work on this machine, run a node, or write files.
var localCommands = []string{"serve", "init", "join", "setup", "check", "demo", "drill", "pool format", "admin token",
	"support", "catalog backup", "snapshot read", "csi controller", "csi node", "disk examine", "backup browse",
	"pool repair", "disk announce", "node restart", "files list", "files get"}

// argsOf returns the arguments for a call of a command, with a value for everything that it requires.
func argsOf(command *kong.Node) []string {
	args := strings.Fields(command.Path())
	of := func(v *kong.Value) string {
		switch {
		case strings.Contains(v.Target.Type().String(), "ize"):
			return "1G"
		case v.Name == "name=value":
			return "recovery_timeout=5s"
		case v.Enum != "":
			return v.EnumSlice()[0]
		case v.Name == "url":
			return "https://example.com"
		case v.Name == "address" && v.Flag == nil:
			return "sftp://u@example.com/x"
		case v.Name == "client":
			return "192.0.2.1"
		case v.Name == "role":
			return "read-only"
		case v.Target.Kind().String() == "int64":
			return "1"
		}
		return "x"
	}
	needArguments := []string{"backup restore", "backup delete-gone", "home-address add", "volume force"}
	for _, p := range command.Positional {
		if p.Required || slices.Contains(needArguments, command.Path()) {
			args = append(args, of(p))
		}
	}
	for _, f := range slices.Concat(command.AllFlags(true)...) {
		switch {
		case f.Name == "yes":
			args = append(args, "--yes")
		case f.Name == "size" && command.Path() == "volume create":
			args = append(args, "--size", "1")
		case f.Name == "class" && command.Path() == "pool set":
			args = append(args, "--class", "x", "--size", "1G")
		case f.Required && !f.IsBool(),
			command.Name == "set" && slices.Contains([]string{"local-node", "note", "owner", "zone", "fingerprint"},
				f.Name):
			args = append(args, "--"+f.Name, of(f.Value))
		}
	}
	return args
}

// TestUntrustedText: whatever texts the cluster returns, no command prints a character that a terminal obeys: not in
// tables, sentences or errors, and not as JSON. No text begins a new line, either.
func TestUntrustedText(t *testing.T) {
	s := &strangers{t: t}
	flags := s.start()
	p, err := kong.New(&grammar{})
	if err != nil {
		t.Fatal(err)
	}
	printed := 0
	for _, command := range p.Model.Leaves(false) {
		if slices.Contains(localCommands, command.Path()) {
			continue
		}
		for _, c := range []struct {
			fails bool
			flags []string
		}{{false, nil}, {true, nil}, {false, []string{"--json"}}, {true, []string{"--json"}}} {
			s.fails.Store(c.fails)
			args := slices.Concat(argsOf(command), flags, c.flags)
			if command.Name == "top" {
				args = append(args, "--count", "1")
			}
			var out strings.Builder
			// Some commands wait for a state that this API never returns.
			ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
			status := Run(ctx, args, Streams{In: strings.NewReader("password-12345\n"), Out: &out, Err: &out})
			cancel()
			if status == misuse {
				t.Errorf("%q is misuse:\n%s", args, out.String())
			}
			for _, bad := range []string{"\x1b", "\x07", "\u202e", "\u009b", "\r", "\x7f", "9\tall is well", "\n9"} {
				if strings.Contains(out.String(), bad) {
					t.Errorf("%s %v: %q is in\n%q", command.Path(), c, bad, out.String())
				}
			}
			if strings.Contains(out.String(), "all is well") {
				printed++
			}
		}
	}
	if printed < 150 {
		t.Errorf("only %d calls have printed such a text", printed)
	}
}

// TestEscapeControls: printable text stays as it is, and a program that reads the JSON gets the exact text.
func TestEscapeControls(t *testing.T) {
	for text, want := range map[string]string{
		"größer 中 😀\u00a0x": "größer 中 😀\u00a0x",
		"a\x1b[1m\nb\t":     `a\x1b[1m\nb\t`,
		"\x9b1m\xff\ufffd":  `\x9b1m\xff` + "\ufffd",
		"\u202ex\u200b":     `\u202ex\u200b`,
	} {
		if got := escapeControls(text); got != want {
			t.Errorf("%q: %s, not %s", text, got, want)
		}
	}
	var b strings.Builder
	odd := hostile + "\U000e0001 <größer>"
	if err := writeJSON(&b, []string{odd}); err != nil {
		t.Fatal(err)
	}
	var back []string
	if err := json.Unmarshal([]byte(b.String()), &back); err != nil || back[0] != odd {
		t.Errorf("%v: %s became %q", err, fmt.Sprint(b.String()), back)
	}
}
