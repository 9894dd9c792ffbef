package sitefile

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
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
	// format is the number of the only format that has one.
	format = "1"
)

// File is a file of a site whose keys and values are valid.
type File struct {
	objects   []object
	hasFormat bool            // without a format number, a file removes nothing
	isExact   bool            // see MakeExact
	cluster   string          // the id that it names, or empty
	sections  map[string]bool // the names of those that it has
	// complete has the ids of the paths below which the file lists all objects: those of rules, maps and members, and
	// those that have the word none.
	complete map[string]bool
}

// MakeExact makes the file also remove the access and the settings that its sections lack. It fails for a file without
// a format number.
func (f *File) MakeExact() error {
	f.isExact = f.hasFormat

	return errorIf(!f.hasFormat, "a file without a format number removes nothing: check that it is complete, and add "+
		"the line format: "+format)
}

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

	text, err := decodeText(b)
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

	r := &reader{sections: map[string]bool{}, complete: map[string]bool{}}
	r.readEntries(object{}, r.readHeader(r.entries(document.Content[0], 0)))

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

// readHeader reads the keys that describe the file itself, and returns its sections. A key that begins with x- is a
// place for anchors.
func (r *reader) readHeader(all []entry) (sections []entry) {
	for _, e := range all {
		var err error

		switch {
		case e.name == "format":
			r.hasFormat = true
			_, err = key{parse: parseFormat}.read(e.value)
		case e.name == "cluster":
			r.cluster, err = key{parse: parseClusterID}.read(e.value)
		case !strings.HasPrefix(e.name, "x-"):
			r.sections[e.name] = true
			sections = append(sections, e)
		}

		if err != nil {
			r.add(e.line, "%s: %w", e.name, err)
		}
	}

	return sections
}

func parseFormat(text string) (string, error) {
	return text, errorIf(text != format, "this program knows only the format "+format+": use a newer one")
}

func parseClusterID(text string) (string, error) {
	id, err := ids.Parse(text)
	if err != nil {
		return "", fmt.Errorf("%.40q is no id of a cluster: pmsapp site export prints it", text)
	}

	return ids.Cluster(id).String(), nil
}

// isWord tells whether a node is a word such as none. With the tag !!str it is a text.
func isWord(n *yaml.Node, word string) bool {
	return word != "" && n.Kind == yaml.ScalarNode && n.Style&yaml.TaggedStyle == 0 && n.Value == word
}

// read reads the mapping at a path, and all below it.
func (r *reader) read(at path, n *yaml.Node, line int) {
	o := object{kind: kindAt(at), path: at, values: values{}, secrets: map[string]string{}, line: line}
	isSection, hasName := len(at) == 1 && o.kind == nil, o.kind != nil && o.pattern[len(at)-1] == anyName

	if isWord(n, none) {
		if o.kind != nil && (o.isPermanent || (hasName && o.remove.send == nil)) {
			r.add(line, "%s %s: a file never removes that", o.name, o.title())
		}

		r.complete[at.id()] = !isSection
		return
	}

	entries := r.entries(n, 0)
	if len(entries) == 0 && r.hasFormat && !hasName {
		r.add(line, "%s: it is empty: write none, or remove the key to leave it as it is", at[len(at)-1])
	}

	if o.kind != nil {
		r.objects = append(r.objects, o)
	} else if !isSection && at[0] != "pools" {
		r.complete[at.id()] = r.hasFormat || len(entries) > 0
	}

	r.readEntries(o, entries)
}

// readEntries reads the keys of an object, and the objects below its path. The object may have no kind.
func (r *reader) readEntries(o object, entries []entry) {
	at := o.path

	var keys []key
	if o.kind != nil {
		keys = o.keys
	}

	for _, e := range entries {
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
