package main

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
)

// inputs has digests of what the verdicts of tests depend on.
type inputs struct {
	// Shared stands for the program, the rigs and the seed, which can change any verdict.
	Shared string
	// Tests stands for the files of tests, by their directory, and for the pages if those tests name one.
	Tests map[string]string
	// Documents stands for the pages in Markdown.
	Documents string
}

// readInputs reads the files of the clone at top that git does not ignore, whether they are committed or not.
func readInputs(top string) (inputs, error) {
	files, err := gitList(top, "ls-files", "-z", "--cached", "--others", "--exclude-standard")
	if err != nil {
		return inputs{}, err
	}

	in := inputs{Shared: digestOf("", os.Getenv("SEED")), Tests: map[string]string{}}
	readsPages := map[string]bool{}

	for _, file := range slices.Sorted(slices.Values(files)) {
		content, err := contentOf(filepath.Join(top, file))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return inputs{}, err
		}

		described, dir := fmt.Sprintf("%q %x", file, sha256.Sum256(content)), filepath.Dir(file)

		switch {
		case isTestFile(file):
			in.Tests[dir] = digestOf(in.Tests[dir], described)
			readsPages[dir] = readsPages[dir] || bytes.Contains(content, []byte(`.md"`))
		case filepath.Ext(file) == ".md":
			in.Documents = digestOf(in.Documents, described)
		default:
			in.Shared = digestOf(in.Shared, described)
		}
	}

	for dir, reads := range readsPages {
		if reads {
			in.Tests[dir] = digestOf(in.Tests[dir], in.Documents)
		}
	}

	return in, nil
}

// contentOf returns what git stores of a file, which for a symbolic link is its target.
func contentOf(path string) ([]byte, error) {
	if target, err := os.Readlink(path); err == nil {
		return []byte(target), nil
	}

	return os.ReadFile(path)
}

// digestOf returns the digest that stands for a former one and a further text.
func digestOf(former, text string) string {
	return fmt.Sprintf("%x", sha256.Sum256([]byte(former+text)))
}

func (in inputs) equal(other inputs) bool {
	return in.Shared == other.Shared && in.Documents == other.Documents && maps.Equal(in.Tests, other.Tests)
}

// keepsVerdict tells whether a result that was found with the former inputs still holds.
func (in inputs) keepsVerdict(former inputs, r result) bool {
	if in.equal(former) {
		return true
	}

	// The linters and some unit tests read all tests and pages. Go's cache spares the unit tests that do not.
	readsAll := r.Package == "" || r.Stage == "units"

	return in.Shared == former.Shared && in.Tests[r.Package] == former.Tests[r.Package] && !readsAll
}

// caseSettings returns the variables with which make repeats the cases of this run.
func caseSettings() string {
	return "SEED=" + os.Getenv("SEED") + " TURN=" + os.Getenv("TURN")
}
