package cli

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
	"unicode/utf8"

	"golang.org/x/sys/unix"
)

// expendable are the columns that are left out, in this order, while a table is too wide for the terminal.
var expendable = []string{"ID", "T10", "DIGESTS", "BURSTS", "INTER-NODE", "API", "INDEX", "SINCE", "VERSION",
	"IN TRASH", "NAA", "PORTALS", "PORTAL",
	"PROMISED", "PATHS", "CHAP", "COMMANDS", "WAIT FOR", "TARGET", "FILES", "VOTES", "LUNS", "CLIENTS", "USED",
	"SERVED BY"}

const (
	gap     = 2  // blanks between columns
	minText = 24 // the last column is broken into lines only if it is at least this many characters wide
)

// widthOf returns the number of columns of a terminal. It returns 0 if w is a file or a pipe, where tables keep all
// their columns.
func widthOf(w io.Writer) int { return int(sizeOf(w).Col) }

// sizeOf returns the size of a terminal. It is zero if w is a file or a pipe.
func sizeOf(w io.Writer) unix.Winsize {
	if f, ok := w.(*os.File); ok {
		if size, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ); err == nil {
			return *size
		}
	}
	return unix.Winsize{}
}

// layOut prints a text, and aligns the cells of its lines, which are separated by tabs. If the parameter width is not
// 0, each table is made to fit into that many characters. A table begins with a line of capitals.
func layOut(w io.Writer, text string, width int) error {
	if text == "" {
		return nil
	}
	lines := strings.Split(strings.TrimSuffix(text, "\n"), "\n")
	for len(lines) > 0 {
		n := 1 // how many of the lines belong together: one table, or the text before the next table
		if isHead(lines[0]) {
			for n < len(lines) && strings.Contains(lines[n], "\t") {
				n++
			}
		} else {
			for n < len(lines) && !isHead(lines[n]) {
				n++
			}
		}
		part, missing := lines[:n], []string(nil)
		if width > 0 && isHead(lines[0]) {
			part, missing = fitTable(part, width)
		}
		t := tabwriter.NewWriter(w, 0, 8, gap, ' ', 0)
		fmt.Fprintln(t, strings.Join(part, "\n"))
		if err := t.Flush(); err != nil {
			return err
		}
		if len(missing) > 0 {
			fmt.Fprintf(w, "(too narrow for %s; --json has all)\n", strings.Join(missing, ", "))
		}
		lines = lines[n:]
	}
	return nil
}

// isHead reports whether a line is the head of a table: cells in capital letters.
func isHead(line string) bool {
	return strings.Contains(line, "\t") && line == strings.ToUpper(line) && line[0] >= 'A' && line[0] <= 'Z'
}

// fitTable makes a table at most width characters wide, if it can. It first leaves out expendable columns, whose names
// it returns in the result missing, and then breaks the texts of the last column into several lines.
func fitTable(lines []string, width int) (out, missing []string) {
	rows := make([][]string, len(lines))
	for i, l := range lines {
		rows[i] = strings.Split(l, "\t")
	}
	for _, name := range expendable {
		if i := slices.Index(rows[0], name); i > 0 && tableWidth(rows) > width {
			dropColumn(rows, i)
			missing = append(missing, name)
		}
	}
	// Only the last column can be wrapped, and the column WHY has long texts that need wrapping. So if the column GUEST
	// follows it in a table that is too wide, drop GUEST. If WHY has only empty cells, drop WHY instead.
	why := slices.Index(rows[0], "WHY")
	if why > 0 && slices.Index(rows[0], guestHead) == why+1 && tableWidth(rows) > width {
		if slices.ContainsFunc(rows[1:], func(r []string) bool { return why < len(r) && r[why] != "-" }) {
			dropColumn(rows, why+1)
			missing = append(missing, guestHead)
		} else {
			dropColumn(rows, why)
		}
	}
	if last := len(rows[0]) - 1; tableWidth(rows) > width {
		if width := width - tableWidth(withoutLastColumn(rows, last)) - gap; width >= minText {
			rows = wrapLastColumn(rows, last, width)
		}
	}
	for _, r := range rows {
		out = append(out, strings.Join(r, "\t"))
	}
	return out, missing
}

// dropColumn removes a column from a table.
func dropColumn(rows [][]string, i int) {
	for r := range rows {
		if i < len(rows[r]) {
			rows[r] = slices.Delete(rows[r], i, i+1)
		}
	}
}

// withoutLastColumn returns a table without its last column.
func withoutLastColumn(rows [][]string, last int) [][]string {
	out := make([][]string, len(rows))
	for i, r := range rows {
		out[i] = r[:min(last, len(r))]
	}
	return out
}

// tableWidth returns the width of a table in characters.
func tableWidth(rows [][]string) (sum int) {
	for i := range rows[0] {
		widest := 0
		for _, r := range rows {
			if i < len(r) {
				widest = max(widest, utf8.RuneCountInString(r[i]))
			}
		}
		sum += widest + gap
	}
	return sum - gap
}

// wrapLastColumn returns a table in which the texts of the last column are broken into lines of at most width
// characters.
func wrapLastColumn(rows [][]string, last, width int) (out [][]string) {
	for _, r := range rows {
		if len(r) <= last {
			out = append(out, r)
			continue
		}
		cells, line := r[:last:last], ""
		for word := range strings.FieldsSeq(r[last]) {
			if line != "" && utf8.RuneCountInString(line)+1+utf8.RuneCountInString(word) > width {
				out = append(out, append(cells, line))
				cells, line = make([]string, last), ""
			}
			line = strings.TrimPrefix(line+" "+word, " ")
		}
		out = append(out, append(cells, line))
	}
	return out
}
