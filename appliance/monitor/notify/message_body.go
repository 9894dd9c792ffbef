package notify

import (
	"fmt"
	"strings"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

// This file writes a message as plain text. What an admin has to do comes first, because chats cut a long text.

// maxGuests is how many guests the text of a report names.
const maxGuests = 8

// Text returns the message as plain text for people.
func (m *Message) Text() string {
	var b strings.Builder
	isGood := m.isGoodNews()
	if isGood {
		writeList(&b, "Good news", m.Resolved)
		m.writeState(&b)
	}
	for at, r := range m.Reports {
		if isGood && at == 0 {
			b.WriteString("Still open: ")
		}
		r.write(&b)
	}
	if !isGood {
		writeList(&b, "Resolved meanwhile", m.Resolved)
		m.writeState(&b)
	}
	for _, s := range m.Sections {
		writeList(&b, s.Title, s.Lines)
	}
	if len(m.Sections) == 0 {
		m.writeDetails(&b)
	}
	writeList(&b, "Active warnings", m.Lasting)
	if m.Link != "" && len(m.Reports) == 0 {
		fmt.Fprintf(&b, "Web interface: %s\n\n", m.Link)
	}
	fmt.Fprintf(&b, "Sent by pmsApp on node %s of cluster %s.\n", m.Sender, m.clusterLabel())
	return b.String()
}

// isGoodNews tells whether the most serious item of the message is the end of a warning.
func (m *Message) isGoodNews() bool {
	return len(m.Items) > 0 && importanceOf(m.Items, worst(m.Items)) == relief
}

// urgency returns the level by which a message gets the attention of people. Good news is never urgent.
func (m *Message) urgency() Level {
	if m.isGoodNews() {
		return Info
	}
	return m.Level
}

func (r Report) write(b *strings.Builder) {
	fmt.Fprintf(b, "%s\n\nEffect on guests: %s\n", singleLine(r.Text), singleLine(r.Effect))
	if names := r.Guests; len(names) > 0 {
		first := names[:min(len(names), maxGuests)]
		fmt.Fprintf(b, "It concerns: %s\n", singleLine(humanize.Abridged(first, len(names))))
	}
	if r.path != "" {
		fmt.Fprintf(b, "Path of the disk: %s\n", singleLine(r.path))
	}
	fmt.Fprintf(b, "Next step: %s\n", singleLine(r.Todo))
	if r.Command != "" {
		fmt.Fprintf(b, "    %s\n", singleLine(r.Command))
	}
	if note := placeholderNote(r.Command); note != "" {
		fmt.Fprintf(b, "    %s\n", note)
	}
	fmt.Fprintf(b, "Web interface: %s\nManual: %s\n\n", r.Link, r.Manual)
}

// placeholderNote explains a command's placeholder for a new disk or node. It returns "" if the command has none.
func placeholderNote(command string) string {
	const disk = " stands for the new disk, such as /dev/sdc, or for an empty directory on it."
	switch {
	case strings.HasPrefix(command, "pmsapp pool add PATH "):
		return "PATH" + disk
	case strings.HasPrefix(command, "pmsapp pool replace "):
		return "NEW" + disk
	case strings.HasPrefix(command, "pmsapp node replace "):
		return "NEW stands for the name of a new node, which has to join first."
	}
	return ""
}

// writeState writes the state of the cluster, unless the first report has begun its effect with that.
func (m *Message) writeState(b *strings.Builder) {
	if m.State != "" && (len(m.Reports) == 0 || !strings.HasPrefix(m.Reports[0].Effect, m.State)) {
		fmt.Fprintf(b, "The cluster now: %s\n\n", singleLine(m.State))
	}
}

func (m *Message) writeDetails(b *strings.Builder) {
	const clock = "2006-01-02 15:04:05 UTC"
	items := m.details
	if items == nil {
		items = m.Items
	}
	var lines []string
	for _, i := range items {
		line := fmt.Sprintf("%s, %s: %s", i.Time.UTC().Format(clock), i.Level, i.line())
		if i.Kind == over {
			line = i.Time.UTC().Format(clock) + ", " + i.line()
		}
		if i.Count > 1 {
			line += fmt.Sprintf(" (%d similar ones up to %s, of which this is the last)", i.Count,
				i.Last.UTC().Format(clock))
		}
		lines = append(lines, line)
	}
	writeList(b, "Details", lines)
}

// writeList writes a paragraph with a title and indented lines, or nothing if there are no lines.
func writeList(b *strings.Builder, title string, lines []string) {
	if len(lines) == 0 {
		return
	}
	b.WriteString(title + ":\n")
	for _, l := range lines {
		fmt.Fprintf(b, "    %s\n", singleLine(l))
	}
	b.WriteString("\n")
}

// line returns an item as one line, without its time.
func (i Item) line() string {
	text := singleLine(i.Text)
	if i.Volume != "" && !i.isShort && !strings.Contains(text, i.Volume) {
		text = "volume " + singleLine(i.Volume) + ": " + text
	}
	if i.Node != "" && !i.isShort && !strings.Contains(text, i.Node) {
		text = "node " + singleLine(i.Node) + ", " + text
	}
	if i.Kind == over {
		text = "resolved: " + text
	}
	return text
}
