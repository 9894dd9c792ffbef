package api

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"strconv"
	"strings"

	"github.com/pmsapp/pmsapp/internal/input"
)

// decode reads the body of a request into v. It refuses keys that v does not have. A size, a rate or a duration may be
// a text with a unit, such as "32G".
func decode(body []byte, v any) error {
	if len(body) == 0 {
		return nil
	}

	err := decodeStrictly(body, v)

	mismatch, isMismatch := errors.AsType[*json.UnmarshalTypeError](err)
	if isMismatch && mismatch.Value == "string" {
		body, err = withNumbers(reflect.TypeOf(v), body)
		if err != nil {
			return err
		}

		err = decodeStrictly(body, v)
	}

	return decodingError(err)
}

func decodeStrictly(body []byte, v any) error {
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()

	return d.Decode(v)
}

// unitOf returns the unit of a number in the body of a request, or "" if the number has none. The key decides, so that
// a new call needs no declaration.
func unitOf(key string) input.Unit {
	switch key[strings.LastIndex(key, "_")+1:] {
	case "size", "quota", "reserve":
		return input.Bytes
	case "limit":
		return input.BytesPerSecond
	case "rate":
		return input.MiBPerSecond
	case "seconds", "valid":
		return input.Seconds
	case "days":
		return input.Days
	}

	return ""
}

// withNumbers returns a JSON object in which each text with a unit is replaced by its number. t is the type into which
// the object will be decoded. Other JSON is returned unchanged.
func withNumbers(t reflect.Type, object []byte) ([]byte, error) {
	t = withoutPointer(t)

	var values map[string]json.RawMessage
	if t.Kind() != reflect.Struct || json.Unmarshal(object, &values) != nil {
		return object, nil
	}

	for f := range fieldsOf(t) {
		key, _, _ := strings.Cut(f.Tag.Get("json"), ",")

		value, isPresent := values[key]
		if !isPresent {
			continue
		}

		var err error
		if isWholeNumber(f.Type) {
			values[key], err = asNumber(key, value)
		} else {
			values[key], err = withNumbers(f.Type, value)
		}

		if err != nil {
			return nil, err
		}
	}

	return json.Marshal(values)
}

// asNumber converts the value of a key into a number, if it is a text and the key has a unit.
func asNumber(key string, value []byte) ([]byte, error) {
	var text *string // stays nil for null
	if unitOf(key) == "" || json.Unmarshal(value, &text) != nil || text == nil {
		return value, nil
	}

	n, err := unitOf(key).Count(*text)
	if err != nil {
		return nil, Errorf(ErrInvalid.In(key), "", "%s: %v", key, err)
	}

	return strconv.AppendInt(nil, n, 10), nil
}

func withoutPointer(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}

	return t
}

func isWholeNumber(t reflect.Type) bool {
	zero := reflect.Zero(withoutPointer(t))

	return zero.CanInt() || zero.CanUint()
}

// decodeList decodes a list of strings, which is never nil afterwards. It names the field in an error, because
// encoding/json does not do that for a method UnmarshalJSON.
func decodeList(b []byte, field string, list *[]string) error {
	var all []string
	err := json.Unmarshal(b, &all)
	if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		mismatch.Field = field
	}

	*list = append([]string{}, all...)

	return err
}

// listIndices matches the positions in lists at the end of a field's path.
var listIndices = regexp.MustCompile(`(\.\d+)+$`)

// decodingError turns an error of encoding/json into one for the caller.
func decodingError(err error) error {
	if err == nil {
		return nil
	}

	if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		if mismatch.Field == "" {
			return Errorf(ErrInvalid, "/v1/openapi.json has the bodies", "the body must be a JSON object, not %s",
				mismatch.Value)
		}

		path := listIndices.ReplaceAllString(mismatch.Field, "")
		field := path[strings.LastIndex(path, ".")+1:]

		if isBytes(mismatch.Type) {
			return Errorf(ErrInvalid.In(field), "", "%s must be a string in base64", mismatch.Field)
		}

		return Errorf(ErrInvalid.In(field), "", "%s must be %s, not %s", mismatch.Field, nameOfType(mismatch.Type),
			mismatch.Value)
	}

	var field string
	if _, other := fmt.Sscanf(err.Error(), "json: unknown field %q", &field); other == nil {
		return Errorf(ErrInvalid.For(ReasonUnknownField).In(field), "", "unknown field %q", field)
	}

	return Errorf(ErrInvalid, "", "%s", strings.TrimPrefix(fmt.Sprint(err), "json: "))
}

// isBytes tells whether a type is a slice of bytes, which JSON has as a string in base64.
func isBytes(t reflect.Type) bool {
	t = withoutPointer(t)

	return t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8
}

// nameOfType says in the words of JSON which values a type takes.
func nameOfType(t reflect.Type) string {
	switch zero := reflect.Zero(withoutPointer(t)); {
	case zero.CanInt():
		return "a whole number"
	case zero.CanUint():
		return fmt.Sprintf("a whole number from 0 to %d", uint64(1)<<zero.Type().Bits()-1)
	case zero.CanFloat():
		return "a number"
	case zero.Kind() == reflect.Bool:
		return "true or false"
	case zero.Kind() == reflect.Slice:
		return "an array"
	case zero.Kind() == reflect.Struct || zero.Kind() == reflect.Map:
		return "an object"
	}

	return "a string"
}
