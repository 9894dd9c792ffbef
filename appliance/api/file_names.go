package api

import (
	"context"
	"fmt"
	"reflect"
	"strings"

	"github.com/pmsapp/pmsapp/internal/private"
)

// The names of the files in shares are user data (docs/adr/private-values.md). A field that has one carries the struct
// tag `private:"file"`, because its type stays string for the programs that use this package.

// MaySeeFileNames reports whether the caller may read the names of the files in shares.
func (c Caller) MaySeeFileNames() bool { return c.tableRole() >= operator }

func isFileName(f reflect.StructField) bool { return f.Tag.Get("private") == "file" }

// withFileNamesFor returns an answer as the caller may see it.
func withFileNamesFor(ctx context.Context, answer any) any {
	if answer == nil || CallerOf(ctx).MaySeeFileNames() {
		return answer
	}

	return WithoutFileNames(answer)
}

// WithoutFileNames returns an answer in which the names of files are hidden. It does not change the original, of which
// other calls may share parts.
func WithoutFileNames[T any](answer T) T {
	hidden, _ := hideFileNames(reflect.ValueOf(answer), false)

	return hidden.Interface().(T)
}

// hideFileNames returns v itself, or a copy of those parts of v that lead to the name of a file.
func hideFileNames(v reflect.Value, isName bool) (_ reflect.Value, isCopy bool) {
	out := v

	switch v.Kind() {
	case reflect.String:
		if isName && v.Len() > 0 {
			return reflect.ValueOf(private.Hidden).Convert(v.Type()), true
		}
	case reflect.Pointer:
		if target, isChanged := hideFileNames(v.Elem(), isName); isChanged {
			return addressableCopy(target).Addr(), true
		}
	case reflect.Slice:
		for i := 0; i < v.Len() && v.Type().Elem().Kind() != reflect.Uint8; i++ {
			if element, isChanged := hideFileNames(v.Index(i), isName); isChanged {
				if !isCopy {
					out, isCopy = reflect.AppendSlice(reflect.Zero(v.Type()), v), true
				}
				out.Index(i).Set(element)
			}
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if !v.Field(i).CanInterface() || v.Field(i).IsZero() {
				continue
			}

			if field, isChanged := hideFileNames(v.Field(i), isFileName(v.Type().Field(i))); isChanged {
				if !isCopy {
					out, isCopy = addressableCopy(v), true
				}
				out.Field(i).Set(field)
			}
		}
	}

	return out, isCopy
}

func addressableCopy(v reflect.Value) reflect.Value {
	out := reflect.New(v.Type()).Elem()
	out.Set(v)

	return out
}

// fileNameKeys returns the keys of the call's body and query that name files of a share.
func (c call) fileNameKeys() (keys []string) {
	for tag, t := range map[string]reflect.Type{"json": c.body, "query": c.query} {
		if t == nil {
			continue
		}

		for f := range fieldsOf(t) {
			if isFileName(f) {
				key, _, _ := strings.Cut(f.Tag.Get(tag), ",")
				keys = append(keys, key)
			}
		}
	}

	return keys
}

// Reveal returns the message with the names of files. The server sends it to callers who may see them.
func (e *Error) Reveal() string {
	if e == nil || e.revealed == "" {
		return fmt.Sprint(e)
	}

	return strings.Replace(e.Error(), e.Message, e.revealed, 1)
}

// withFileNamesFor returns the error as the caller may see it.
func (e *Error) withFileNamesFor(ctx context.Context) *Error {
	if e.revealed == "" || !CallerOf(ctx).MaySeeFileNames() {
		return e
	}

	shown := *e
	shown.Message = e.revealed

	return &shown
}
