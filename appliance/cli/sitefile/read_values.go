package sitefile

import (
	"errors"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/pmsapp/pmsapp/internal/textfile"
)

func (r *reader) readValue(o object, k key, n *yaml.Node) (err error) {
	if o.values[k.field]+o.secrets[k.field] != "" {
		return fmt.Errorf("%s and %[1]s_file exclude each other", k.field)
	}

	isText := k.mayBeEmpty && !r.hasFormat // In such a file, a note may be empty, or be the text none.
	k.mayBeEmpty = isText

	if isWord(n, k.none) && !isText {
		if k.form == secret {
			o.secrets[k.field] = ""
		} else {
			o.values[k.field] = k.standard
		}

		return nil
	}

	switch k.form {
	case secret:
		o.secrets[k.field], err = k.read(n)
	case list:
		o.values[k.field], err = r.readList(k, n)
	case table:
		o.values[k.field], err = r.readTable(k, n)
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
	case isNull(n) || (textfile.IsBlank(n.Value) && !k.mayBeEmpty):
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

func (r *reader) readTable(k key, n *yaml.Node) (_ string, err error) {
	if isNull(n) || (r.hasFormat && n.Kind == yaml.MappingNode && len(n.Content) == 0) {
		return "", errEmpty
	}

	all := map[string]string{}
	for _, e := range r.entries(n, 0) {
		if all[e.name], err = (key{mayBeEmpty: true}).read(e.value); err != nil {
			return "", fmt.Errorf("%.80q: %w", e.name, err)
		}
	}

	if k.parse != nil {
		return k.parse(asJSON(all))
	}

	return asJSON(all), nil
}
