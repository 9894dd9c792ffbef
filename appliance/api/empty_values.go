package api

import (
	"bytes"
	"encoding/json"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/textfile"
)

// An empty value in a request usually comes from an unset variable in a script, and must never mean "everything". The
// danger lies in keys that narrow a call: if such a key is omitted, the call applies to all pools, all files or all
// hosts. These keys have the struct tag `empty`, and a request in which one is present but empty is refused. TestEmpty
// makes sure that no such key lacks the tag, unless its empty value is harmless (docs/adr/empty-values.md).
//
// emptyRefused is the value of that tag.
const emptyRefused = "refused"

// checkPath refuses a URL path with an empty segment, or with "." or ".." as a segment. http.ServeMux would redirect
// such a request to the cleaned path. A client that follows the redirect could then delete a volume when it meant to
// delete one of its snapshots.
func checkPath(r *http.Request) error {
	_, path, _ := strings.Cut(r.URL.EscapedPath(), "/v1/")
	names := strings.Split(path, "/")
	if slices.Contains(names[:len(names)-1], "") {
		return Errorf(ErrInvalid, "is a variable not set?", "a name in the path is empty")
	}
	if slices.Contains(names, ".") || slices.Contains(names, "..") {
		return Errorf(ErrInvalid, "", `nothing has the name "." or ".."`)
	}
	return nil
}

// checkEmpty refuses a request that has an empty value where that could stand for everything.
func (c call) checkEmpty(r *http.Request, body []byte) error {
	if c.query != nil {
		q := r.URL.Query()
		for f := range fieldsOf(c.query) {
			if key := f.Tag.Get("query"); needsValue(f) && slices.ContainsFunc(q[key], textfile.IsBlank) {
				return errEmpty(key)
			}
		}
	}
	if c.body == nil {
		return nil
	}
	return checkKeys(c.body, body)
}

// checkKeys returns an error if a JSON object, or an object nested in it, contains a forbidden empty value or a list
// with an empty entry. t is the type into which the object will be decoded. checkKeys ignores JSON that is not an
// object, which the function decode refuses later.
func checkKeys(t reflect.Type, object []byte) error {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	var values map[string]json.RawMessage
	if t.Kind() != reflect.Struct || json.Unmarshal(object, &values) != nil {
		return nil
	}
	for _, sent := range slices.Sorted(maps.Keys(values)) {
		for f := range fieldsOf(t) {
			key, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			if !strings.EqualFold(key, sent) { // encoding/json ignores case, too
				continue
			}
			var text string
			var list []string
			switch {
			case needsValue(f) && json.Unmarshal(values[sent], &text) == nil && textfile.IsBlank(text):
				return errEmpty(key)
			case json.Unmarshal(values[sent], &list) == nil && slices.ContainsFunc(list, textfile.IsBlank):
				return Errorf(ErrInvalid.In(key), "is a variable not set?", "%s: an entry of the list is empty", key)
			}
			if err := checkKeys(f.Type, values[sent]); err != nil {
				return err
			}
		}
	}
	return nil
}

// needsValue tells whether a key must have a value if it is present.
func needsValue(f reflect.StructField) bool { return f.Tag.Get("empty") == emptyRefused }

func errEmpty(key string) error {
	return Errorf(ErrInvalid.In(key), "is a variable not set? Leave "+key+" out if it is not needed", "%s is empty",
		key)
}

// isMissing tells whether a request has no body. The body "null" counts as missing too, because clients send it for a
// variable that is not set.
func isMissing(body []byte) bool { return len(body) == 0 || string(bytes.TrimSpace(body)) == "null" }

// errNoBody returns the error for a call whose body is missing, and which would act on everything by default. The
// parameter `all` describes that default for the hint, as in "all files of the share".
func errNoBody(all string) error {
	return Errorf(ErrInvalid, "is a variable not set? Send {} if you mean "+all, "the body is empty")
}
