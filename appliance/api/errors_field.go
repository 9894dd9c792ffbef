package api

import (
	"reflect"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/fault"
)

// ofRequest clears the Field of an error if none of the request's types has a field of that name. This is needed
// because calls share their checks. For example, the check for free space blames the field "size", which a request for
// a new volume has, but a request for a clone does not.
func ofRequest(err error, types ...reflect.Type) error {
	_, field := fault.Facts(err)
	if field == "" || slices.ContainsFunc(types, func(t reflect.Type) bool { return t != nil && hasField(t, field) }) {
		return err
	}
	e := *asError(err)
	e.Field = ""
	return &e
}

// hasField tells whether a body or a query has a field with this name, at any depth. The recursion ends because no
// request type is recursive.
func hasField(t reflect.Type, name string) bool {
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map:
		return hasField(t.Elem(), name)
	case reflect.Struct:
		for f := range t.Fields() {
			key, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			if key == name || f.Tag.Get("query") == name || (f.IsExported() || f.Anonymous) && hasField(f.Type, name) {
				return true
			}
		}
	}
	return false
}
