package settingstest

import (
	"encoding/json"
	"reflect"
	"strings"
)

// Request builds an API request of type T: it sets each field whose JSON key is in the map values. Settings for which T
// has no field are ignored. It is the reverse of settings.FromRequest.
func Request[T any](values map[string]string) (request T, err error) {
	for f, field := range reflect.ValueOf(&request).Elem().Fields() {
		key, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		value, given := values[key]
		if !given {
			continue
		}
		text := []byte(value)
		if f.Type.Kind() == reflect.String || f.Type == reflect.TypeFor[*string]() {
			text, _ = json.Marshal(value)
		}
		if err := json.Unmarshal(text, field.Addr().Interface()); err != nil {
			return request, err
		}
	}
	return request, nil
}
