package sitefile

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/textfile"
)

const (
	// maxBytes is the size of the largest file. One for the largest catalog is smaller.
	maxBytes = 16 << 20
	// maxNodes bounds the work for a file, which aliases could otherwise multiply.
	maxNodes = 1 << 21
	// maxTextBytes does the same for the texts of all nodes.
	maxTextBytes = 2 * maxBytes
	// maxMergeDepth ends a merge key (<<) that refers to its own mapping.
	maxMergeDepth = 16
	// maxMistakes is how many mistakes an error lists.
	maxMistakes = 20
)

// File is a file of a site whose keys and values are valid.
type File struct{ objects []object }

// mistakes collects what is wrong with a file, so that one run reports it all.
type mistakes []error

func (m *mistakes) add(line int, format string, a ...any) {
	if len(*m) < maxMistakes {
		*m = append(*m, fmt.Errorf("line %d: %w", line, fmt.Errorf(format, a...)))
	}
}

type reader struct {
	File
	mistakes
	visited   int
	textBytes int // of the visited nodes
}

// Read reads the file of a site. Each line of an error names a line of the file.
func Read(from io.Reader) (File, error) {
	b, err := io.ReadAll(io.LimitReader(from, maxBytes+1))
	if err != nil {
		return File{}, err
	}
	if len(b) > maxBytes {
		return File{}, fmt.Errorf("it is larger than %s: is it the right file?", humanize.Size(maxBytes))
	}

	text, err := textfile.Decode(b)
	if err != nil {
		return File{}, err
	}

	var document, second yaml.Node

	decoder := yaml.NewDecoder(strings.NewReader(text))
	if err := decoder.Decode(&document); errors.Is(err, io.EOF) || err == nil && isNull(document.Content[0]) {
		return File{}, errors.New("it is empty; pmsapp site export prints a file to begin with")
	} else if err != nil {
		return File{}, syntaxError(err)
	}

	r := &reader{}
	r.read(nil, document.Content[0], 1)

	for {
		if err := decoder.Decode(&second); errors.Is(err, io.EOF) {
			return r.File, errors.Join(r.mistakes...)
		} else if err != nil {
			return File{}, syntaxError(err)
		} else if !isNull(second.Content[0]) {
			r.add(second.Line, "a second document begins here, but a site has only one")
		}
	}
}

func syntaxError(err error) error {
	return fmt.Errorf("%w (this is not valid YAML: look for tabs, non-breaking spaces and missing quotes)", err)
}

func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }

// resolve follows an alias, and counts the node.
func (r *reader) resolve(n *yaml.Node) *yaml.Node {
	line := n.Line
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}

	r.visited++
	if r.textBytes <= maxTextBytes { // It must not overflow.
		r.textBytes += len(n.Value)
	}

	if r.visited > maxNodes || r.textBytes > maxTextBytes {
		r.add(line, "the file describes more than a cluster can have")
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!null", Line: line}
	}

	return n
}

type entry struct {
	name  string
	line  int
	value *yaml.Node
}

// entries returns the entries of a mapping, followed by those that it merges and does not override. The library would
// convert names such as 010 or null, and lose their lines.
func (r *reader) entries(n *yaml.Node, depth int) (all []entry) {
	if n.Kind != yaml.MappingNode || depth > maxMergeDepth {
		if !isNull(n) {
			r.add(n.Line, "expected lines of the form KEY: VALUE")
		}
		return nil
	}

	var merged []*yaml.Node
	seen := map[string]bool{}

	for pair := range slices.Chunk(n.Content, 2) {
		name, value := r.resolve(pair[0]), r.resolve(pair[1])

		switch {
		case name.ShortTag() == "!!merge":
			merged = append(merged, r.items(value)...)
		case name.Kind != yaml.ScalarNode || name.Value == "":
			r.add(pair[0].Line, "a key is empty, or is no plain name")
		case seen[name.Value]:
			r.add(pair[0].Line, "%.80q appears twice", name.Value)
		default:
			seen[name.Value] = true
			all = append(all, entry{name.Value, pair[0].Line, value})
		}
	}

	for _, source := range merged {
		for _, e := range r.entries(source, depth+1) {
			if !seen[e.name] {
				seen[e.name] = true
				all = append(all, e)
			}
		}
	}

	return all
}

// items returns the entries of a sequence. Any other node stands for a sequence of itself.
func (r *reader) items(n *yaml.Node) (all []*yaml.Node) {
	if n.Kind != yaml.SequenceNode {
		return []*yaml.Node{n}
	}

	for _, item := range n.Content {
		all = append(all, r.resolve(item))
	}

	return all
}

// read reads the mapping at a path, and all below it.
func (r *reader) read(at path, n *yaml.Node, line int) {
	o := object{kind: kindAt(at), path: at, values: values{}, secrets: map[string]string{}, line: line}

	var keys []key
	if o.kind != nil {
		keys = o.keys
		r.objects = append(r.objects, o)
	}

	for _, e := range r.entries(n, 0) {
		below := at.child(e.name)

		if i := slices.IndexFunc(keys, func(k key) bool { return k.name() == e.name }); i >= 0 {
			if err := r.readValue(o, keys[i], e.value); err != nil {
				r.add(e.line, "%s: %w", e.name, err)
			}
			continue
		}

		if !slices.ContainsFunc(kinds(), func(k *kind) bool { return k.leadsTo(below) }) {
			r.add(e.line, "unknown key %.80q; here, the keys are %s", e.name, strings.Join(keysAt(at, keys), ", "))
			continue
		}

		if k := kindAt(below); k != nil && k.parseName != nil {
			var err error
			if below[len(at)], err = k.parseName(e.name); err != nil {
				r.add(e.line, "%s %.80q: %w", k.name, e.name, err)
			}
		}

		r.read(below, e.value, e.line)
	}
}

func keysAt(at path, keys []key) (names []string) {
	for _, k := range keys {
		names = append(names, k.name())
	}

	for _, k := range kinds() {
		if len(k.pattern) > len(at) && k.leadsTo(at) {
			names = append(names, k.pattern[len(at)])
		}
	}

	return slices.Compact(names)
}

func (r *reader) readValue(o object, k key, n *yaml.Node) (err error) {
	if o.values[k.field]+o.secrets[k.field] != "" {
		return fmt.Errorf("%s and %[1]s_file exclude each other", k.field)
	}

	switch k.form {
	case secret:
		o.secrets[k.field], err = k.read(n)
	case list:
		o.values[k.field], err = r.readList(k, n)
	case table:
		o.values[k.field], err = r.readTable(n)
	default:
		o.values[k.field], err = k.read(n)
	}

	return err
}

var errEmpty = errors.New("it is empty: give it a value, or remove the key to leave the setting as it is")

// read takes a scalar as the text that was typed, so YAML's guesses of its type do not matter.
func (k key) read(n *yaml.Node) (string, error) {
	switch {
	case n.Kind != yaml.ScalarNode:
		return "", errors.New("expected a single value")
	case !strings.HasPrefix(n.ShortTag(), "!!") || n.ShortTag() == "!!binary":
		return "", fmt.Errorf("the tag %.40s is not supported", n.ShortTag())
	case isNull(n) || textfile.IsBlank(n.Value) && !k.mayBeEmpty:
		return "", errEmpty
	case k.parse == nil:
		return n.Value, nil
	}

	return k.parse(strings.TrimSpace(n.Value))
}

func (r *reader) readList(k key, n *yaml.Node) (string, error) {
	var all []string
	seen := map[string]bool{}

	for _, item := range r.items(n) {
		value, err := k.read(item)
		if err != nil {
			return "", err
		}

		if !seen[value] {
			seen[value] = true
			all = append(all, value)
		}
	}

	if len(all) == 0 {
		return "", errEmpty
	}

	return asJSON(all), nil
}

func (r *reader) readTable(n *yaml.Node) (_ string, err error) {
	if isNull(n) {
		return "", errEmpty
	}

	all := map[string]string{}
	for _, e := range r.entries(n, 0) {
		if all[e.name], err = (key{mayBeEmpty: true}).read(e.value); err != nil {
			return "", fmt.Errorf("%.80q: %w", e.name, err)
		}
	}

	return asJSON(all), nil
}
