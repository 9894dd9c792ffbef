package config

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"reflect"
	"regexp"
	"strings"

	"github.com/BurntSushi/toml"

	"github.com/pmsapp/pmsapp/internal/textfile"
)

// maxFile is how large the file may be, in bytes.
const maxFile = 1 << 20

// Load reads a configuration file. Settings that the file does not have keep their defaults, and the result is
// validated. For an unknown key the error is ErrUnknownKey, with the line and the most similar known key.
func Load(path string) (Config, error) {
	info, err := os.Stat(path)
	if err != nil {
		return Config{}, fmt.Errorf("reading the configuration: %w (name another file with --config)", err)
	}
	if info.Size() > maxFile {
		return Config{}, fmt.Errorf("%s: %w: it is longer than %d bytes", path, ErrInvalid, maxFile)
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return Config{}, fmt.Errorf("reading the configuration: %w", err)
	}
	text, err := textfile.Decode(b)
	if err != nil {
		return Config{}, fmt.Errorf("%s: %w: %w", path, ErrInvalid, err)
	}
	c, err := Parse(text)
	if err != nil {
		return Config{}, fmt.Errorf("%s: %w", path, err)
	}
	return c, nil
}

// Parse decodes and validates the text of a configuration file. Settings that the text omits keep their defaults. For
// an unknown key the error is ErrUnknownKey.
func Parse(text string) (Config, error) {
	c := Default()
	file := map[string]any{}
	if _, err := toml.Decode(text, &file); err != nil {
		return Config{}, tomlError(err, true)
	}
	changed, err := normalizeValues(reflect.TypeFor[Config](), "", file)
	if err != nil {
		return Config{}, err
	}
	if changed {
		var b bytes.Buffer
		if err := toml.NewEncoder(&b).Encode(file); err != nil {
			return Config{}, fmt.Errorf("%w: %w", ErrInvalid, err)
		}
		text = b.String()
	}
	meta, err := toml.Decode(text, &c)
	if err != nil {
		return Config{}, tomlError(err, !changed)
	}
	if unknown := meta.Undecoded(); len(unknown) > 0 {
		key := unknown[0].String()
		return Config{}, fmt.Errorf("%w %q%s", ErrUnknownKey, key, suggestKey(key))
	}
	if err := c.normalizeAddresses(meta.IsDefined("virtual", "prefix")); err != nil {
		return Config{}, err
	}
	if len(c.Address.Links) == 0 {
		c.Address.Links = nil // an empty list means the same as none
	}
	if c.Name == "" {
		host, err := os.Hostname()
		if err != nil {
			return Config{}, fmt.Errorf("%w: no name given, and the host's is not known: %w", ErrInvalid, err)
		}
		if c.Name = nodeNameOfHost(host); CheckName(c.Name) != nil {
			return Config{}, invalidKey("name",
				"it is not given, and the host's, %q, cannot name a node: write one, as in name = \"node1\"", host)
		}
	}
	return c, c.Validate()
}

// lineNumberPrefix matches the line number at the beginning of an error from the TOML library.
var lineNumberPrefix = regexp.MustCompile(`^line \d+ `)

// tomlError converts an error of the TOML library into an ErrInvalid. The parameter `lines` says whether the line
// numbers in err refer to the user's file. If they do not, the line number is removed.
func tomlError(err error, lines bool) error {
	text := strings.TrimPrefix(err.Error(), "toml: ")
	var syntax toml.ParseError
	if lines && errors.As(err, &syntax) {
		text = fmt.Sprintf("line %d: %s", syntax.Position.Line, syntax.Message)
	}
	if !lines {
		text = lineNumberPrefix.ReplaceAllString(text, "")
	}
	return fmt.Errorf("%w: %s", ErrInvalid, text)
}

// nodeNameOfHost makes a node's name from a host's name: it removes the domain, and replaces underscores by hyphens.
func nodeNameOfHost(host string) string {
	short, _, _ := strings.Cut(host, ".")
	return strings.Trim(strings.ReplaceAll(short, "_", "-"), "-")
}

// suggestKey returns the end of the error message for an unknown key, which suggests the most similar known key. If a
// key of the same name exists in another TOML table, it suggests that key, and names the table.
func suggestKey(key string) string {
	best, least := "", len(key)/2+1
	last := key[strings.LastIndexByte(key, '.')+1:]
	var places []string
	for _, k := range Keys() {
		table, name := "above the first [table]", k
		if i := strings.LastIndexByte(k, '.'); i >= 0 {
			table, name = "below ["+k[:i]+"]", k[i+1:]
		}
		if name != last {
			continue
		}
		if len(places) == 0 {
			best = k
		}
		places = append(places, table)
	}
	if len(places) > 0 {
		return fmt.Sprintf(", did you mean %q? %s belongs %s", best, last, strings.Join(places, " or "))
	}
	for _, k := range Keys() {
		if d := editDistance(key, k); d < least {
			best, least = k, d
		}
	}
	if best == "" {
		return " (/usr/share/doc/pmsapp/pmsapp.example.toml has all keys)"
	}
	return fmt.Sprintf(", did you mean %q?", best)
}

// Keys returns every key that the file may have, in the form "table.key".
func Keys() []string {
	return keys(reflect.TypeFor[Config](), "")
}

func keys(t reflect.Type, prefix string) (all []string) {
	for f := range t.Fields() {
		name := f.Tag.Get("toml")
		switch {
		case f.Anonymous:
			all = append(all, keys(f.Type, prefix)...)
		case f.Type.Kind() == reflect.Struct:
			all = append(all, prefix+name)
			all = append(all, keys(f.Type, prefix+name+".")...)
		default:
			all = append(all, prefix+name)
		}
	}
	return all
}

// editDistance returns how many letters have to be inserted, removed or replaced to turn a into b.
func editDistance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			cost := diagonal
			if a[i] != b[j] {
				cost++
			}
			diagonal = row[j+1]
			row[j+1] = min(cost, diagonal+1, row[j]+1)
		}
	}
	return row[len(b)]
}

// Text returns c as the text of a file that Parse can read.
func (c Config) Text() ([]byte, error) {
	text, err := toml.Marshal(c)
	if err != nil {
		return nil, fmt.Errorf("writing a configuration: %w", err)
	}

	return text, nil
}
