package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"
)

// copyright returns the text of the package's copyright file: our licence, and the licences of Go and of each module
// that the programs contain. It is an error if a module has no licence, because we could not distribute it then.
func copyright(programs ...string) (string, error) {
	var b strings.Builder
	b.WriteString("pmsApp: shared storage from the local disks of hypervisor hosts\n\n" +
		"Copyright: the authors of pmsApp. Licence: Apache 2.0; on Debian systems the whole text is in\n" +
		"/usr/share/common-licenses/Apache-2.0.\n\nThe program contains the following, each under the licence that " +
		"follows its name. The sources of a module\nare at https://pkg.go.dev/MODULE@VERSION.\n")
	root, err := output("go", "env", "GOROOT")
	if err != nil {
		return "", err
	}
	release, err := output("go", "env", "GOVERSION")
	if err != nil {
		return "", err
	}
	if err := addLicence(&b, "The Go standard library, "+release, root); err != nil {
		return "", err
	}
	list, err := output("go", append([]string{"list", "-deps", "-f",
		"{{with .Module}}{{if not .Main}}{{.Path}}@{{.Version}}\t{{.Dir}}{{end}}{{end}}"}, programs...)...)
	if err != nil {
		return "", err
	}
	modules := strings.Fields(strings.ReplaceAll(list, "\t", "="))
	slices.Sort(modules)
	for _, m := range slices.Compact(modules) {
		name, dir, _ := strings.Cut(m, "=")
		if err := addLicence(&b, name, dir); err != nil {
			return "", err
		}
	}
	return b.String(), nil
}

func output(name string, args ...string) (string, error) {
	cmd := exec.Command(name, args...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS=linux")
	out, err := cmd.Output()
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%w: %s", err, failed.Stderr)
	}
	if err != nil {
		return "", fmt.Errorf("%s %s: %w", name, args[0], err)
	}
	return strings.TrimSpace(string(out)), nil
}

// addLicence adds the files in a directory that contain a licence or notices.
func addLicence(b *strings.Builder, name, dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	found := false
	fmt.Fprintf(b, "\n%s\n%s\n", strings.Repeat("=", 80), name)
	for _, e := range entries {
		upper := strings.ToUpper(e.Name())
		terms := strings.HasPrefix(upper, "LICEN") || strings.HasPrefix(upper, "COPYING")
		if e.IsDir() || !terms && !strings.HasPrefix(upper, "NOTICE") && upper != "PATENTS" {
			continue
		}
		text, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		fmt.Fprintf(b, "\n%s\n", strings.TrimSpace(strings.ReplaceAll(toUTF8(text), "\r", "")))
		found = found || terms
	}
	if !found {
		return fmt.Errorf("%s: no licence is in %s", name, dir)
	}
	return nil
}

// toUTF8 returns a text as UTF-8. If it is not valid UTF-8, it is taken for Latin-1, where each byte is the number of
// a character.
func toUTF8(text []byte) string {
	if utf8.Valid(text) {
		return string(text)
	}
	all := make([]rune, len(text))
	for i, c := range text {
		all[i] = rune(c)
	}
	return string(all)
}
