package mirror

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

var update = flag.Bool("update", false, "write the present effects into the golden scripts")

// TestGolden runs the scripts in testdata. A script has blocks of commands, then "----", and then the effects of the
// commands. Nodes are single letters. Calls are c1, c2 and so on, in the order in which they are sent. Requests have
// the names that the script gives them. Offsets and lengths are in bytes, or with k or m.
//
//	open self=A members=A,B [version=1] [hold=30s] [cool=5s] [size=1m] [window=64k] [look=128k]
//	   [copies=4] [memory=yes] [volatile=A,B] [room=yes] [budget=yes] [linked=A,B] [lookup=64k] [higher=B]
//	   [eligible=B] [minseq=10] [unequal=yes]
//	   with unequal=yes the replicas tell a copy at once that all blocks differ, so the script sees only its reads
//	write|read|zero|flush|update|map NAME [OFF LEN] [fua] [burst=N] [by=CONNECTION]
//	ok CALL... [data=N] [active=REGION@SEQ,...] [extents=OFF+LEN,...] [inc=N]
//	   the answer to digests is that for bytes of the value data; with differ=OFF, the byte at that offset is another
//	   the answer to checkblocks is the same; with suspect=OFF, that block has the checksum of bytes of stored=N
//	   with hints=durable, the replica has kept a checksum log
//	   the answer to readmap may also have [birth=N] [high=SEQ] [known=NODE@EPOCH/SEQ,... or NODE, if it is present]
//	   with SEQ+ the entry has FromLastRun
//	err CALL... lost|medium|full|epoch|noreplica
//	lost|back|unreachable NODE [seq=N] [inc=N]           the default incarnation is 1
//	decided ok|left|unknown|epoch|version|last|notreplica [set=A,B] [version=N]
//	retire NODE SET
//	room NODE made|none                                  the answer to RequestSpace
//	memory yes|no
//	cut prepare|hold|begin|settle|end [id=N] [within=1s]
//	tick DURATION | resync NODE [empty|linked|ahead] [durable=N] | stop NODE | granted [scrub]
//	scrub [stop] | flatten [stop] | drain | close | status
func TestGolden(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("no scripts", err)
	}
	for _, f := range files {
		t.Run(strings.TrimSuffix(filepath.Base(f), ".txt"), func(t *testing.T) {
			in, err := os.ReadFile(f)
			if err != nil {
				t.Fatal(err)
			}
			out := newScript(t).run(string(in))
			if *update {
				if err := os.WriteFile(f, []byte(out), 0o644); err != nil {
					t.Fatal(err)
				}
			} else if d := cmp.Diff(strings.Split(string(in), "\n"), strings.Split(out, "\n")); d != "" {
				t.Fatal(d)
			}
		})
	}
}

// script is the state of a golden script.
type script struct {
	t         *testing.T
	core      *Core
	calls     map[string]*peer.Call
	names     map[*peer.Call]string
	sent      int
	memory    bool
	isUnequal bool
	reqs      map[*block.Request]string
	prop      uint64
	now       time.Duration
	out       strings.Builder
}

func newScript(t *testing.T) *script {
	return &script{t: t, calls: map[string]*peer.Call{}, names: map[*peer.Call]string{},
		reqs: map[*block.Request]string{}}
}

func (s *script) run(in string) string {
	var out strings.Builder
	expected := false
	for line := range strings.Lines(in) {
		line = strings.TrimRight(line, "\n")
		switch {
		case expected:
			if line == "" {
				expected = false
				out.WriteString("\n")
			}
		case line == "" || strings.HasPrefix(line, "#"):
			out.WriteString(line + "\n")
		case line == "----":
			out.WriteString("----\n" + s.out.String())
			s.out.Reset()
			expected = true
		default:
			out.WriteString(line + "\n")
			s.command(strings.Fields(line))
		}
	}
	return out.String()
}

func letter(n ids.Node) string     { return string(rune('A' + n[0] - 1)) }
func fromLetter(s string) ids.Node { return ids.Node{s[0] - 'A' + 1} }

func places(s string) (set []catalog.Place) {
	for l := range strings.SplitSeq(s, ",") {
		if l != "" {
			set = append(set, catalog.Place{Node: fromLetter(l), Pool: ids.Pool(fromLetter(l))})
		}
	}
	return set
}
