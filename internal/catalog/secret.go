package catalog

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"log/slog"
	"reflect"
	"strings"
)

// Secret is a text that people must not see. Packages fmt and slog print a placeholder; string(x) is the text. Copies
// of the catalog and support bundles find the secrets by their type (docs/adr/secrets.md).
type Secret string

func (Secret) String() string         { return "[secret]" }
func (x Secret) GoString() string     { return x.String() }
func (x Secret) LogValue() slog.Value { return slog.StringValue(x.String()) }

// SecretBytes is a Secret that is stored in base64. It differs in nothing else.
type SecretBytes []byte

func (x SecretBytes) String() string       { return Secret(x).String() }
func (x SecretBytes) GoString() string     { return x.String() }
func (x SecretBytes) LogValue() slog.Value { return Secret(x).LogValue() }

// ReplaceSecrets returns a copy of the state in which each secret, also an empty one, is what replace returns for it.
// The path is made of the JSON keys that lead to the secret, as in /Hosts/"esx1"/CHAPSecret. Copies store it.
func (s *State) ReplaceSecrets(replace func(path string, secret []byte) []byte) *State {
	w := secretWalk{replace: replace, types: map[reflect.Type]bool{}}

	return w.copyOf(reflect.ValueOf(s), "").Interface().(*State)
}

// Secrets returns all secrets that are set, by their paths.
func (s *State) Secrets() map[string][]byte {
	all := map[string][]byte{}

	s.ReplaceSecrets(func(path string, secret []byte) []byte {
		if len(secret) > 0 {
			all[path] = secret
		}

		return secret
	})

	return all
}

type secretWalk struct {
	replace func(path string, secret []byte) []byte
	types   map[reflect.Type]bool // the results of hasSecrets
}

func isSecretType(t reflect.Type) bool {
	return t == reflect.TypeFor[Secret]() || t == reflect.TypeFor[SecretBytes]()
}

func (w secretWalk) hasSecrets(t reflect.Type) bool {
	has, isKnown := w.types[t]
	if isKnown || isSecretType(t) {
		return has || isSecretType(t)
	}

	w.types[t] = false // The type may refer to itself.

	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		has = w.hasSecrets(t.Elem())
	case reflect.Struct:
		for field := range t.Fields() {
			has = has || w.hasSecrets(field.Type)
		}
	}

	w.types[t] = has

	return has
}

// copyOf copies only what leads to a secret. The rest is shared, because a state is never changed in place.
func (w secretWalk) copyOf(v reflect.Value, path string) reflect.Value {
	t := v.Type()
	if isSecretType(t) {
		was := v.Convert(reflect.TypeFor[[]byte]()).Bytes()

		secret := w.replace(path, was)
		if bytes.Equal(secret, was) {
			return v
		}

		return reflect.ValueOf(secret).Convert(t)
	}

	isNil := t.Kind() != reflect.Struct && t.Kind() != reflect.Array && v.IsZero()
	if isNil || !w.hasSecrets(t) {
		return v
	}

	out := reflect.New(t).Elem()

	switch t.Kind() {
	case reflect.Pointer:
		out.Set(reflect.New(t.Elem()))
		out.Elem().Set(w.copyOf(v.Elem(), path))
	case reflect.Map:
		out.Set(reflect.MakeMapWithSize(t, v.Len()))
		for key, element := range v.Seq2() {
			name, _ := json.Marshal(key.Interface()) // It is a key of the state's JSON.
			out.SetMapIndex(key, w.copyOf(element, path+"/"+string(name)))
		}
	case reflect.Struct:
		out.Set(v)
		for field, value := range out.Fields() {
			if w.hasSecrets(field.Type) {
				value.Set(w.copyOf(value, pathOfField(path, field)))
			}
		}
	default:
		if t.Kind() == reflect.Slice {
			out.Set(reflect.MakeSlice(t, v.Len(), v.Len()))
		}

		for i := range v.Len() {
			out.Index(i).Set(w.copyOf(v.Index(i), fmt.Sprintf("%s/%d", path, i)))
		}
	}

	return out
}

func pathOfField(parent string, field reflect.StructField) string {
	name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
	if field.Anonymous && name == "" {
		return parent
	}

	return parent + "/" + cmp.Or(name, field.Name)
}
