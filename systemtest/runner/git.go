package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// gitList runs git in the directory top, and returns the items of its output, which -z separates by zero bytes.
func gitList(top string, args ...string) ([]string, error) {
	var complaint strings.Builder
	cmd := exec.Command("git", args...)
	cmd.Dir = top
	cmd.Stderr = &complaint

	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("git %s: %w: %s", args[0], err, strings.TrimSpace(complaint.String()))
	}

	return strings.FieldsFunc(string(out), func(r rune) bool { return r == 0 }), nil
}

func uncommittedFiles(top string) ([]string, error) {
	modified, err := gitList(top, "diff", "-z", "--name-only", "--no-renames", "HEAD")
	if err != nil {
		return nil, err
	}

	untracked, err := gitList(top, "ls-files", "-z", "--others", "--exclude-standard")
	return append(modified, untracked...), err
}

// filesByCommit returns the files of each commit that the arguments of git log choose, the newest commit first.
func filesByCommit(top string, args ...string) (commits [][]string, err error) {
	const nextCommit = "/" // No file has this name.
	command := []string{"log", "-z", "--name-only", "--no-renames", "--format=tformat:" + nextCommit}

	log, err := gitList(top, slices.Concat(command, args, []string{"--"})...)
	if err != nil {
		return nil, err
	}

	for _, item := range log {
		if item == nextCommit {
			commits = append(commits, nil)
			continue
		}

		last := len(commits) - 1
		commits[last] = append(commits[last], strings.TrimPrefix(item, "\n"))
	}

	return commits, nil
}

// changedFiles returns the files that have changed since the commit base, the most recently changed first. Within one
// commit the files of tests come first, because they are most likely to test that change.
func changedFiles(top, base string) (changed []string, err error) {
	uncommitted, err := uncommittedFiles(top)
	if err != nil {
		return nil, err
	}

	commits, err := filesByCommit(top, "--end-of-options", base+"..HEAD")
	if err != nil {
		return nil, fmt.Errorf("set BASE to a commit of this clone, or run git fetch --unshallow: %w", err)
	}

	for _, files := range slices.Insert(commits, 0, uncommitted) {
		for _, wantsTests := range []bool{true, false} {
			for _, file := range files {
				if isTestFile(file) == wantsTests && !slices.Contains(changed, file) {
					changed = append(changed, file)
				}
			}
		}
	}

	return changed, nil
}

func isTestFile(file string) bool {
	return strings.HasSuffix(file, "_test.go")
}

// A larger commit than maxFixFiles, such as a rename, does not tell which test guards which file.
const (
	maxFixFiles    = 12
	historyCommits = 1000
)

// withRegressionTests puts the files of system tests that earlier commits have changed together with a source file in
// front of that file. The test that came with a fix is the one that notices when the fix is lost.
func withRegressionTests(top string, changed []string) (all []string, err error) {
	commits, err := filesByCommit(top, fmt.Sprint("--max-count=", historyCommits))
	if err != nil {
		return nil, err
	}

	testsOf := map[string][]string{}
	for _, files := range commits {
		if len(files) > maxFixFiles {
			continue
		}

		tests := slices.DeleteFunc(slices.Clone(files), func(file string) bool { return !isSystemTestFile(top, file) })
		for _, file := range files {
			if !isTestFile(file) && filepath.Ext(file) != ".md" {
				testsOf[file] = append(testsOf[file], tests...)
			}
		}
	}

	for _, file := range changed {
		all = append(all, testsOf[file]...)
		all = append(all, file)
	}

	return all, nil
}

// isSystemTestFile reports whether a file has system tests, and still exists.
func isSystemTestFile(top, file string) bool {
	if !isTestFile(file) || !within(file, "systemtest/...") {
		return false
	}

	_, err := os.Stat(filepath.Join(top, file))
	return err == nil
}
