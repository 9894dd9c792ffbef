package notify

import (
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// This file says what a weekly report contains.

// Section is a part of a weekly report. Its wording may change with each release.
type Section struct {
	Title string   `json:"title"`
	Lines []string `json:"lines"`
}

// report builds the message of the weekly report that is due for a receiver.
func report(st *catalog.State, r catalog.Receiver, sender string, now time.Time, h Health) Message {
	id := fmt.Sprintf("%.16s-%d-%s-%d", st.Lineage.String(), r.Added, weekly, r.Report.Due.Unix())
	m := Message{ID: id, Cluster: st.Cluster.String(), Sender: sender, Time: now, Link: webAddress(st, sender),
		State: h.Words.Impact(h.Warnings)}
	text := "Weekly report: the cluster is healthy" + reservation(h.Status)
	if len(h.Warnings) > 0 {
		var texts []string
		var items []Item
		for _, w := range warning.Merge(h.Warnings) {
			texts = append(texts, w.Text)
			items = append(items, item(st, eventOf(st, began, w, h.Words.Summary(w), now)))
		}
		m.Level, m.Lasting = Warning, firstFew(texts)
		m.Title = title(items)
		m.leadWithProblem(items, h.Warnings)
		text = "Weekly report with warnings: " + m.Title
	}
	for _, p := range h.Problems {
		m.addReport(h.reportOf(m.Link, p))
	}
	m.Title = text
	m.Items = []Item{{ID: id, Time: now, Level: m.Level, Kind: weekly, Text: text, Count: 1, Last: now}}
	m.Sections = []Section{{"Space", h.Words.SpaceLines()}, {"Last backup", backupLines(h.Status.Backups, now)},
		{"Health and wear of the disks", h.Words.WearLines()}, {"Updates", h.Words.UpdateLines()}}
	if p := h.Status.Protection; p != nil {
		m.Sections = append(m.Sections, checklist(fmt.Sprintf("Checklist for protection, %d of %d", p.Done, p.Of),
			p.Items), checklist("Also recommended", p.Recommended))
	}
	m.Sections = slices.DeleteFunc(m.Sections, func(s Section) bool { return len(s.Lines) == 0 })
	return m
}

// reservation returns what the title of a healthy cluster has to add: it has no warning, but may lack protection.
func reservation(s api.Status) string {
	p := s.Protection
	if p == nil || p.Done == p.Of {
		return ""
	}
	hasBackup := s.Backups != nil && slices.ContainsFunc(s.Backups.Repositories, func(r api.Repository) bool {
		return !r.LastRun.IsZero()
	})
	if !hasBackup && slices.ContainsFunc(p.Items, func(x api.ProtectionItem) bool {
		return x.Name == "backups" && x.State == api.ItemOpen
	}) {
		return ", but has no backup"
	}
	return fmt.Sprintf(", and its checklist is at %d of %d", p.Done, p.Of)
}

func backupLines(s *api.BackupStatus, now time.Time) (lines []string) {
	if s == nil || len(s.Repositories) == 0 {
		return []string{"There is none, because no place for backups (a repository) is set up."}
	}
	for _, r := range s.Repositories {
		line := "Repository " + r.Name + ": no complete run yet."
		if !r.LastRun.IsZero() {
			line = fmt.Sprintf("Repository %s: %s, %s.", r.Name, r.LastRun.UTC().Format("2006-01-02 15:04 UTC"),
				age(now.Sub(r.LastRun)))
		}
		if len(r.WithoutBackup) > 0 {
			line += " It has no backup of " + humanize.Names(r.WithoutBackup) + "."
		}
		if r.Trouble != "" {
			line += " It has a warning."
		}
		lines = append(lines, line)
	}
	if n := len(s.Unprotected); n > 0 {
		lines = append(lines, fmt.Sprintf("No schedule backs up %d of the volumes.", n))
	}
	return lines
}

// age says roughly how long ago something was.
func age(d time.Duration) string {
	switch hours := int(d.Hours()); {
	case hours < 2:
		return "less than two hours ago"
	case hours < 48:
		return fmt.Sprintf("%d hours ago", hours)
	default:
		return fmt.Sprintf("%d days ago", hours/24)
	}
}

func checklist(title string, items []api.ProtectionItem) Section {
	s := Section{Title: title}
	for _, x := range items {
		switch x.State {
		case api.ItemDone:
			s.Lines = append(s.Lines, "[x] "+x.Title)
		case api.ItemDeclined:
			s.Lines = append(s.Lines, "[-] "+x.Title+": dismissed")
		default:
			s.Lines = append(s.Lines, "[ ] "+x.Title+": "+x.Text+" Next step: "+x.Command)
		}
	}
	return s
}
