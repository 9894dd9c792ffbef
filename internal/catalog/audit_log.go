package catalog

import (
	"maps"
	"slices"
	"time"
)

// Limits of the audit log. appliance/access/auditlog/DESIGN.md says why they hold.
const (
	// MaxAuditBatch is how many entries one AddAuditEntries may have.
	MaxAuditBatch = 256
	// MaxAuditText is the length of the longest text in an entry, in bytes.
	MaxAuditText       = 1024
	maxAuditCategories = 16
	maxAuditRecent     = 4096     // uncompressed entries in one category
	maxAuditBytes      = 32 << 20 // compressed bytes in one category
	maxAuditWriters    = 64
)

// AuditLog records who has changed what, and who has logged in. Its maps and slices are never changed in place.
type AuditLog struct {
	Last uint64 `json:"Last"` // the number of the newest entry
	// Categories has the entries by their category. Each category has a limit of its own, so a flood in one of them
	// evicts nothing from another.
	Categories map[string]AuditCategory `json:"Categories,omitempty"`
	// Writers has the newest submission of each recent writer, the least recent writer first.
	Writers []AuditSerial `json:"Writers,omitempty"`
}

// AuditCategory has the entries of one category, the oldest first: those in Blocks, and then those in Recent.
type AuditCategory struct {
	Blocks []AuditBlock `json:"Blocks,omitempty"`
	Recent []AuditEntry `json:"Recent,omitempty"`
	// Evicted counts the entries that the limit has removed. EvictedUntil is the time of the newest of them.
	Evicted      uint64 `json:"Evicted,omitempty"`
	EvictedUntil int64  `json:"EvictedUntil,omitempty"`
}

// AuditEntry is an entry of the audit log. Its times are in seconds since 1970.
type AuditEntry struct {
	Number uint64 `json:"Number,omitempty"` // set by the state machine; it counts the entries of all categories
	Time   int64  `json:"Time,omitempty"`
	Who    string `json:"Who,omitempty"`    // "user anna", "token ci"; empty: the caller is not known
	From   string `json:"From,omitempty"`   // the caller's IP address
	Node   string `json:"Node,omitempty"`   // the name of the node that has recorded the entry
	Action string `json:"Action"`           // what was done or tried, for people
	Call   string `json:"Call,omitempty"`   // "POST /v1/volumes, name vm1"
	Result string `json:"Result,omitempty"` // empty after a success; otherwise a word that says what happened
	// Count is above 1 if the entry stands for that many repeats. The first was at First, and the last at Time.
	Count int64 `json:"Count,omitempty"`
	First int64 `json:"First,omitempty"`
}

// AuditBlock is a run of compressed entries. The state machine does not look into Data, because the output of a
// compressor may differ between releases.
type AuditBlock struct {
	First  uint64 `json:"First"` // the numbers of its first and its last entry
	Last   uint64 `json:"Last"`
	Count  int    `json:"Count"`
	Oldest int64  `json:"Oldest"` // the earliest and the latest time of its entries
	Newest int64  `json:"Newest"`
	Data   []byte `json:"Data"`
}

// AuditSerial identifies a submission. A writer is one run of one node, and numbers its submissions from 1 on.
type AuditSerial struct {
	Writer string `json:"Writer"`
	Serial uint64 `json:"Serial"`
}

// AuditSubmission is an entry on its way into the audit log.
type AuditSubmission struct {
	AuditSerial
	Category string     `json:"Category"`
	Entry    AuditEntry `json:"Entry"`
}

// AuditUserChanges is the category of the changes that users, and root on a node, have made.
const AuditUserChanges = "user-changes"

// AddAuditEntries appends to the audit log. It skips submissions that the log has already, so it can be repeated. A
// writer must send its submissions in the order of their serials.
type AddAuditEntries struct {
	Submissions []AuditSubmission `json:"Submissions"`
}

// PackAuditEntries replaces the oldest recent entries of a category by a block that has them in compressed form. Then
// it evicts the category's oldest blocks until the others fit into Limit bytes.
type PackAuditEntries struct {
	Category string `json:"Category"`
	First    uint64 `json:"First"` // the number of the first entry in Data
	Count    int    `json:"Count"`
	Data     []byte `json:"Data"`
	Limit    int    `json:"Limit"`
}

func (b AddAuditEntries) apply(s *State, _ Command) (Result, error) {
	if len(b.Submissions) > MaxAuditBatch {
		return Result{}, invalid("one command cannot have %d audit entries", len(b.Submissions))
	}
	if err := b.CheckTexts(); err != nil {
		return Result{}, err
	}
	log := s.Audit.clone()
	for _, x := range b.Submissions {
		if !log.admit(x.AuditSerial) {
			continue
		}
		log.add(x.Category, x.Entry)
		if len(log.Categories) > maxAuditCategories || len(log.Categories[x.Category].Recent) > maxAuditRecent {
			return Result{}, invalid("the audit log has no room for an entry of the category %s", x.Category)
		}
	}
	s.Audit = log
	return Result{}, nil
}

// CheckTexts returns an error if a text is longer than MaxAuditText.
func (b AddAuditEntries) CheckTexts() error {
	for _, x := range b.Submissions {
		if e := x.Entry; max(len(x.Writer), len(x.Category), len(e.Who), len(e.From), len(e.Node), len(e.Action),
			len(e.Call), len(e.Result)) > MaxAuditText {
			return invalid("a text of an audit entry is too long")
		}
	}
	return nil
}

// clone returns a copy on which admit and add may be called.
func (l AuditLog) clone() AuditLog {
	categories := make(map[string]AuditCategory, len(l.Categories))
	for name, c := range l.Categories {
		c.Recent = slices.Clip(c.Recent) // so that the first append copies it
		categories[name] = c
	}
	return AuditLog{Last: l.Last, Categories: categories, Writers: slices.Clone(l.Writers)}
}

// admit reports whether a submission is new, and remembers it.
func (l *AuditLog) admit(x AuditSerial) bool {
	if i := slices.IndexFunc(l.Writers, func(w AuditSerial) bool { return w.Writer == x.Writer }); i >= 0 {
		if x.Serial <= l.Writers[i].Serial {
			return false
		}
		l.Writers = slices.Delete(l.Writers, i, i+1)
	}
	l.Writers = appendBounded(l.Writers, maxAuditWriters, x)
	return true
}

func (l *AuditLog) add(category string, e AuditEntry) {
	l.Last++
	e.Number = l.Last
	c := l.Categories[category]
	c.Recent = append(c.Recent, e)
	l.Categories[category] = c
}

func (b PackAuditEntries) apply(s *State, _ Command) (Result, error) {
	c := s.Audit.Categories[b.Category]
	switch {
	case b.Count < 1 || b.Count > len(c.Recent) || c.Recent[0].Number != b.First:
		return Result{}, invalid("%d audit entries from number %d on are not waiting to be packed", b.Count, b.First)
	case len(b.Data) == 0 || len(b.Data) > b.Limit || b.Limit > maxAuditBytes:
		return Result{}, invalid("a block of %d bytes does not fit a limit of %d", len(b.Data), b.Limit)
	}
	block := AuditBlock{First: b.First, Count: b.Count, Oldest: c.Recent[0].Time, Data: b.Data}
	for _, e := range c.Recent[:b.Count] {
		block.Last, block.Oldest, block.Newest = e.Number, min(block.Oldest, e.Time), max(block.Newest, e.Time)
	}
	c.Blocks = append(slices.Clip(c.Blocks), block)
	c.Recent = slices.Clone(c.Recent[b.Count:])
	for size := c.PackedBytes(); size > b.Limit; c.Blocks = c.Blocks[1:] {
		oldest := c.Blocks[0]
		size -= len(oldest.Data)
		c.Evicted, c.EvictedUntil = c.Evicted+uint64(oldest.Count), max(c.EvictedUntil, oldest.Newest)
	}
	s.Audit.Categories = maps.Clone(s.Audit.Categories)
	s.Audit.Categories[b.Category] = c
	return Result{}, nil
}

// PackedBytes returns the size of the category's blocks.
func (c AuditCategory) PackedBytes() (size int) {
	for _, b := range c.Blocks {
		size += len(b.Data)
	}
	return size
}

// auditNewLineage records that the audit log continues from an older copy, and may therefore have a gap.
func (s *State) auditNewLineage(action string, now time.Time) {
	if s.MayWrite(AuditLogSince) == nil {
		s.Audit = s.Audit.clone()
		s.Audit.add(AuditUserChanges, AuditEntry{Time: now.Unix(), Who: "the cluster", Action: action})
	}
}
