package support

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/private"
)

// Part is one file in a node's folder of the support bundle.
type Part struct {
	Name string `json:"name"`
	Data []byte `json:"data"`
}

// maxPart is how large a part may be, in bytes. A longer one is cut, and ends with a note about that.
const maxPart = 8 << 20

// Source is the input from which a node's files in the support bundle are made.
type Source struct {
	Started time.Time
	Version string
	Log     *Log
	// State has data about the node and the cluster, by file name. Each value is written as JSON.
	State map[string]any
	// Text has data that is already text, such as the configuration, by file name.
	Text map[string]string
	// Secrets are replaced wherever they appear in any of the parts.
	Secrets []string
}

// Node returns this node's files for the support bundle, sorted by name, with all secrets redacted.
func Node(s Source) []Part {
	parts := []Part{{"machine.txt", describeMachine(s)}, {"goroutines.txt", goroutines()}}
	if s.Log != nil {
		parts = append(parts, Part{"log.txt", withoutAuditDetails(private.HideInLog(s.Log.Bytes()))})
	}
	for name, text := range s.Text {
		parts = append(parts, Part{name, []byte(text)})
	}
	for name, v := range s.State {
		b, err := json.MarshalIndent(v, "", "  ")
		if err != nil {
			b = fmt.Appendf(nil, "this could not be written as JSON: %v", err)
		}
		parts = append(parts, Part{name, b})
	}
	hide := redactor(s.Secrets)
	for i := range parts {
		b := hide(parts[i].Data)
		if len(b) > maxPart {
			b = append(b[:maxPart:maxPart], "\n(the rest is left out)\n"...)
		}
		parts[i].Data = b
	}
	slices.SortFunc(parts, func(a, b Part) int { return strings.Compare(a.Name, b.Name) })
	return parts
}

// The node's log repeats the audit log, whose entries name files. These patterns fit both formats of the log.
var (
	auditLine    = regexp.MustCompile(`(?m)^.*(?: msg=audit |"msg":"audit").*$`)
	auditDetails = regexp.MustCompile(`((?: action=| call=|"action":|"call":))"(?:\\.|[^"\\])*"`)
)

// withoutAuditDetails hides what the audit entries in a log are about. The events beside them say that without names.
func withoutAuditDetails(log []byte) []byte {
	return auditLine.ReplaceAllFunc(log, func(line []byte) []byte {
		return auditDetails.ReplaceAll(line, []byte(`$1"`+private.Hidden+`"`))
	})
}

// redactor returns a function that replaces secrets, as they are and in the forms in which logs and JSON write them.
// It ignores secrets of less than 8 bytes: they would match ordinary text everywhere, and are too short to be real
// secrets.
func redactor(secrets []string) func([]byte) []byte {
	var forms []string
	for _, s := range secrets {
		if len(s) < 8 {
			continue
		}
		forms = append(forms, s, unquote(strconv.Quote(s)), base64.StdEncoding.EncodeToString([]byte(s)))
		if quoted, err := json.Marshal(s); err == nil {
			forms = append(forms, unquote(string(quoted)))
		}
	}
	// One secret may be the beginning of another. If the shorter one were replaced first, the end of the longer one
	// would stay.
	slices.SortFunc(forms, func(a, b string) int { return cmp.Compare(len(b), len(a)) })
	var pairs []string
	for _, f := range forms {
		pairs = append(pairs, f, "(secret)")
	}
	r := strings.NewReplacer(pairs...)
	return func(b []byte) []byte { return []byte(r.Replace(string(b))) }
}

// unquote returns the text between the quotation marks.
func unquote(quoted string) string { return quoted[1 : len(quoted)-1] }

// describeMachine describes the machine and the process of the node.
func describeMachine(s Source) []byte {
	var b bytes.Buffer
	name, err := os.Hostname()
	if err != nil {
		name = err.Error()
	}
	fmt.Fprintf(&b, "%s on %s, %s/%s, %s\n%d processors, %d used\nstarted %s, now %s\n", s.Version, name, runtime.GOOS,
		runtime.GOARCH, runtime.Version(), runtime.NumCPU(), runtime.GOMAXPROCS(0), s.Started.Format(time.RFC3339),
		time.Now().Format(time.RFC3339))
	for _, file := range []string{"/proc/version", "/etc/os-release", "/proc/self/status", "/proc/self/limits",
		"/proc/meminfo",
		"/proc/loadavg", "/proc/pressure/io", "/proc/pressure/memory", "/proc/self/mounts", "/proc/diskstats",
		"/proc/net/dev"} {
		text, err := os.ReadFile(file)
		if err != nil {
			text = []byte(err.Error() + "\n")
		}
		fmt.Fprintf(&b, "\n== %s\n%s", file, text)
	}
	return b.Bytes()
}

// goroutines lists the stacks of all goroutines. Goroutines with the same stack are listed together.
func goroutines() []byte {
	var b bytes.Buffer
	if err := pprof.Lookup("goroutine").WriteTo(&b, 1); err != nil {
		fmt.Fprintln(&b, err)
	}
	return b.Bytes()
}
