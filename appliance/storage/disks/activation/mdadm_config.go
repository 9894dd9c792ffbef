package activation

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// mdadmConfig is mdadm.conf(5), for which mdadm has no command that prints it.
type mdadmConfig struct {
	file  string
	lines [][]string // the words of each line, with its continuations
}

// readMdadmConfig returns false if there is no such file, or if a part of it cannot be read.
func (m Machine) readMdadmConfig() (c mdadmConfig, ok bool) {
	i := slices.IndexFunc(mdadmFiles(), m.has)
	if i < 0 {
		return c, false
	}

	c.file = mdadmFiles()[i]
	more, _ := filepath.Glob(filepath.Join(m.Root, c.file+".d/*.conf"))

	for _, file := range append([]string{filepath.Join(m.Root, c.file)}, more...) {
		text, err := os.ReadFile(file)
		if err != nil {
			return c, false
		}

		c.lines = append(c.lines, parseMdadmConfig(string(text))...)
	}

	return c, true
}

func parseMdadmConfig(text string) (lines [][]string) {
	for line := range strings.Lines(strings.NewReplacer(`"`, "", "'", "").Replace(text)) {
		words := strings.Fields(line)
		if i := slices.IndexFunc(words, func(word string) bool { return word[0] == '#' }); i >= 0 {
			words = words[:i]
		}

		switch isContinuation := line[0] == ' ' || line[0] == '\t'; {
		case len(words) == 0:
		case isContinuation && len(lines) > 0:
			lines[len(lines)-1] = append(lines[len(lines)-1], words...)
		default:
			lines = append(lines, words)
		}
	}

	return lines
}

// with returns the other words of the lines that begin with a keyword, of which three letters are enough.
func (c mdadmConfig) with(keyword string) (lines [][]string) {
	for _, line := range c.lines {
		if len(line[0]) >= 3 && strings.HasPrefix(keyword, strings.ToLower(line[0])) {
			lines = append(lines, line[1:])
		}
	}

	return lines
}

// permits reports whether the DEVICE lines match one of a device's paths.
func (c mdadmConfig) permits(paths []string) bool {
	patterns := slices.Concat(c.with("devices")...)

	return len(patterns) == 0 || slices.ContainsFunc(patterns, func(pattern string) bool {
		return strings.EqualFold(pattern, "partitions") || slices.ContainsFunc(paths, func(path string) bool {
			matches, err := filepath.Match(strings.ReplaceAll(pattern, "[!", "[^"), path)

			return matches || err != nil
		})
	})
}

// linesOf returns the ARRAY lines with a UUID. hasUnclearLine says that a line names its array in another way.
func (c mdadmConfig) linesOf(uuid string) (lines [][]string, hasUnclearLine bool) {
	digitsOf := strings.NewReplacer(":", "", ".", "", "-", "").Replace

	for _, line := range c.with("array") {
		i := slices.IndexFunc(line, func(word string) bool { return strings.HasPrefix(strings.ToLower(word), "uuid=") })

		switch {
		case i < 0:
			hasUnclearLine = true
		case strings.EqualFold(digitsOf(line[i]), "uuid="+digitsOf(uuid)):
			lines = append(lines, line)
		}
	}

	return lines, hasUnclearLine
}

// forbidsUnlisted reports whether the first AUTO line forbids all arrays of a format that have no ARRAY line. Its first
// word that applies decides. After "homehost", the array's name does, so nothing is proven.
func (c mdadmConfig) forbidsUnlisted(metadata string) bool {
	lines := c.with("auto")
	if len(lines) == 0 || len(c.with("policy")) > 0 { // A policy can allow what that line forbids.
		return false
	}

	for _, word := range lines[0] {
		switch word = strings.ToLower(word); {
		case word == "yes", word == "no", word == "homehost":
			return word == "no"
		case word[0] != '+' && word[0] != '-':
		case word[1:] == "all", word[1:] == metadata[:1], strings.HasPrefix(word[1:], metadata[:2]):
			return word[0] == '-'
		}
	}

	return false
}

func (c mdadmConfig) appendCommand(line string) string { return "echo '" + line + "' >>" + c.file }
