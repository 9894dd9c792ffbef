package sitefile

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/pmsapp/pmsapp/appliance/api"
)

const heading = "# A site of pmsApp, for pmsapp site diff and pmsapp site apply.\n" +
	"# Each key that ends in _file names a file with a secret. The export does not write these files.\n"

// objectsOf returns the objects of a description, in the order of their kinds and names.
func objectsOf(d api.SiteDescription) ([]object, error) {
	var all []object

	for _, described := range slices.Concat(d.Objects, d.Infrastructure) {
		o := object{kind: kindAt(described.Path), path: slices.Clone(described.Path), values: values{},
			secrets: described.Secrets, belongsTo: described.BelongsTo, remark: described.Remark}
		if o.kind == nil {
			return nil, errNewer(strings.Join(o.path, " "))
		}

		if o.parseName != nil {
			last := len(o.path) - 1
			if name, err := o.parseName(o.path[last]); err == nil {
				o.path[last] = name
			}
		}

		for field, value := range described.Values {
			i := slices.IndexFunc(o.keys, func(k key) bool { return k.field == field })
			if i < 0 {
				return nil, errNewer(field)
			}
			o.values[field] = o.keys[i].canonical(value)
		}

		all = append(all, o)
	}

	slices.SortFunc(all, func(a, b object) int { return cmp.Or(byKind(a, b), slices.Compare(a.path, b.path)) })

	return all, nil
}

func byKind(a, b object) int { return slices.Index(kinds(), a.kind) - slices.Index(kinds(), b.kind) }

func errNewer(what string) error {
	return fmt.Errorf("this program does not know %.80q: use the release of pmsapp that the cluster runs", what)
}

// Write returns the file for a description. The same site always gives the same bytes.
func Write(d api.SiteDescription) ([]byte, error) {
	objects, err := objectsOf(d)
	if err != nil {
		return nil, err
	}

	root := newTree()
	for _, k := range kinds() {
		if !slices.Contains(d.Withheld, k.pattern[0]) && !k.isPermanent {
			root.at(k.pattern[:1])
		}

		for _, o := range objects {
			if o.kind == k && o.belongsTo.System == "" {
				root.add(o)
			}
		}
	}

	file := bytes.NewBufferString(heading + "format: " + format + "\n")
	fmt.Fprintf(file, "cluster: %q\n", d.Cluster)

	for section := range slices.Chunk(root.finished(), 2) {
		file.WriteString("\n")

		encoder := yaml.NewEncoder(file)
		encoder.SetIndent(2)

		if err := errors.Join(encoder.Encode(&yaml.Node{Kind: yaml.MappingNode, Content: section}),
			encoder.Close()); err != nil {
			return nil, fmt.Errorf("writing the section %s: %w", section[0].Value, err)
		}
	}

	return file.Bytes(), nil
}

// tree has the mappings of a file, by the ids of their paths.
type tree map[string]*yaml.Node

func newTree() tree { return tree{"": {Kind: yaml.MappingNode}} }

// at returns the mapping at a path, which it adds if that is new.
func (t tree) at(p path) *yaml.Node {
	if t[p.id()] == nil {
		t[p.id()] = &yaml.Node{Kind: yaml.MappingNode}

		parent := t.at(p[:len(p)-1])
		parent.Content = append(parent.Content, textNode(p[len(p)-1]), t[p.id()])
	}

	return t[p.id()]
}

// add adds an object, and a place for each kind of object below it.
func (t tree) add(o object) {
	content := o.nodes()
	if len(content) == 0 {
		return
	}

	content[0].HeadComment = strings.Join(strings.Fields(o.remark), " ") // A second line could become a key.

	mapping := t.at(o.path)
	mapping.Content = append(mapping.Content, content...)

	for _, k := range kinds() {
		if len(k.pattern) > len(o.path) && k.leadsTo(o.path) {
			t.at(o.path.child(k.pattern[len(o.path)]))
		}
	}
}

// finished puts the word none into each place that has stayed empty, and returns the names and values of the sections.
func (t tree) finished() []*yaml.Node {
	for id, mapping := range t {
		if id != "" && len(mapping.Content) == 0 {
			*mapping = *textNode(none)
		}
	}

	return t[""].Content
}

// nodes returns the keys and the values that an export has for an object of the cluster. It states a key even if that
// has its standard value, so that a later change of it is a difference.
func (o object) nodes() (content []*yaml.Node) {
	for _, k := range o.keys {
		_, hasSecret := o.secrets[k.field]
		value := o.value(k)

		switch isStandard := value == k.standard; {
		case k.form == secret && hasSecret && value == "":
			name := strings.Join(append([]string{o.name}, o.path[1:min(2, len(o.path))]...), "-")
			content = append(content, textNode(k.name()), textNode("secrets/"+name+"."+k.field))
		case isStandard && k.none != "" && strings.HasPrefix(o.values["address"], k.scheme):
			content = append(content, textNode(k.name()), textNode(k.none))
		case k.form != secret && value != "" && !(isStandard && k.isQuiet):
			content = append(content, textNode(k.name()), k.node(value))
		}
	}

	return content
}

var (
	numberOrFlag = regexp.MustCompile(`^(0|[1-9]\d*|true|false)$`)
	// Readers of YAML 1.1, such as Ansible, take these for flags, numbers (also in base 60) and dates.
	ambiguous = regexp.MustCompile(`^(?i:y|n|yes|no|on|off|<<|=|\d{4}-\d\d?-\d\d?([t ].*)?|` +
		`[-+]?([\d_]+(:\d+)*(\.[\d_]*)?|\.[\d_]+)(e[-+]?\d+)?|[-+]?0[bx][\da-f_]+)$`)
)

func textNode(text string) *yaml.Node {
	n := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text}
	if ambiguous.MatchString(text) || strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r > '~' }) {
		n.Style = yaml.DoubleQuotedStyle
	}

	return n
}

func (k key) node(value string) *yaml.Node {
	switch text := k.text(value); {
	case k.form == list:
		n := &yaml.Node{Kind: yaml.SequenceNode}
		for _, entry := range entriesOf(value) {
			n.Content = append(n.Content, textNode(entry))
		}
		if len(n.Content) == 1 {
			n.Style = yaml.FlowStyle
		}
		return n

	case k.form == table:
		var all map[string]string
		_ = json.Unmarshal([]byte(value), &all) // The cluster has encoded it.

		n := &yaml.Node{Kind: yaml.MappingNode}
		for _, name := range slices.Sorted(maps.Keys(all)) {
			n.Content = append(n.Content, textNode(name), textNode(all[name]))
		}
		return n

	case text == k.none: // It is a text here, and not the word.
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text, Style: yaml.TaggedStyle}

	case k.field == "ca":
		return &yaml.Node{Kind: yaml.ScalarNode, Value: text, Style: yaml.LiteralStyle}

	case k.parse != nil && numberOrFlag.MatchString(text):
		return &yaml.Node{Kind: yaml.ScalarNode, Value: text}

	default:
		return textNode(text)
	}
}

// text returns a value as people read it.
func (k key) text(value string) string {
	switch {
	case k.none != "" && value == k.standard:
		return k.none
	case k.form == list:
		return strings.Join(entriesOf(value), ", ")
	case k.show != nil && value != "":
		return k.show(value)
	}

	return value
}
