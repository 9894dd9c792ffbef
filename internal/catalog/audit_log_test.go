package catalog

import (
	"reflect"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// auditBatch returns a command with a writer's submissions from the serial first to the serial last.
func auditBatch(writer, category string, first, last uint64) (b AddAuditEntries) {
	for serial := first; serial <= last; serial++ {
		b.Submissions = append(b.Submissions, AuditSubmission{AuditSerial{writer, serial}, category,
			AuditEntry{Time: int64(serial), Action: "did it"}})
	}
	return b
}

// TestAuditLog: a submission is added once, a limit evicts only from its own category, and earlier states stay as they
// are.
func TestAuditLog(t *testing.T) {
	m := newMachine(t)
	m.three()
	m.do(FinishUpgrade{To: 18})
	m.fails(ErrUnfinished, auditBatch("a", "x", 1, 1))
	m.do(FinishUpgrade{To: Version})
	m.do(auditBatch("a", "x", 1, 4))
	m.do(auditBatch("b", "y", 1, 1))
	earlier, copied := m.s, m.backup().Audit
	m.do(auditBatch("a", "x", 3, 6))
	if x := m.s.Audit.Categories["x"]; m.s.Audit.Last != 7 || len(x.Recent) != 6 || x.Recent[4].Number != 6 {
		t.Fatalf("after a repeated submission: %+v", m.s.Audit)
	}
	pack := func(first uint64) PackAuditEntries { return PackAuditEntries{"x", first, 2, []byte("four"), 8} }
	m.do(pack(1))
	m.fails(ErrInvalid, pack(1))
	m.do(pack(3))
	m.do(pack(6))
	m.fails(ErrInvalid, pack(8))
	want := AuditCategory{Evicted: 2, EvictedUntil: 2,
		Blocks: []AuditBlock{{3, 4, 2, 3, 4, []byte("four")}, {6, 7, 2, 5, 6, []byte("four")}}}
	if got := m.backup().Audit.Categories; !reflect.DeepEqual(got["x"], want) || len(got["y"].Recent) != 1 {
		t.Errorf("after three blocks: %+v", got)
	}
	if !reflect.DeepEqual(earlier.Audit, copied) {
		t.Errorf("an earlier state has changed: %+v", earlier.Audit)
	}
	m.fails(ErrInvalid, auditBatch("c", "x", 1, MaxAuditBatch+1))
	m.fails(ErrInvalid, auditBatch("c", strings.Repeat("x", MaxAuditText+1), 1, 1))
}

// TestAuditLogAndCertificateGoOn: a restore and a forced quorum keep both, and the log says that it may have a gap.
func TestAuditLogAndCertificateGoOn(t *testing.T) {
	m := newMachine(t)
	m.three()
	upload := SetWebCertificate{WebCertificate{Chain: "chain", Key: "key"}}
	m.do(FinishUpgrade{To: 18})
	m.fails(ErrUnfinished, upload)
	if s := RestoredState(m.backup(), ids.NewLineage(), nil, m.at); s.Audit.Last != 1 {
		t.Errorf("got %d entries, want the log of an old backup to begin with its restore", s.Audit.Last)
	}
	m.do(FinishUpgrade{To: Version})
	m.do(upload)
	m.fails(ErrInvalid, SetWebCertificate{WebCertificate{Chain: "without a key"}})
	m.fails(ErrInvalid, SetWebCertificate{WebCertificate{strings.Repeat("x", MaxWebCertificate), "key"}})
	m.do(auditBatch("a", AuditUserChanges, 1, 1))
	for word, s := range map[string]*State{"restored": RestoredState(m.backup(), ids.NewLineage(), nil, m.at),
		"forced quorum": ForcedQuorumState(m.backup(), ids.NewLineage(), Keys{}, m.at)} {
		all := s.Audit.Categories[AuditUserChanges].Recent
		if len(all) != 2 || !strings.Contains(all[1].Action, word) || s.WebCertificate != upload.Certificate {
			t.Errorf("%s: %+v, %q", word, all, s.WebCertificate.Chain)
		}
	}
	if m.do(SetWebCertificate{}); m.s.WebCertificate.IsSet() {
		t.Error("the certificate stays")
	}
}
