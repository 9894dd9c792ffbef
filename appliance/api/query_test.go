package api

import (
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
)

// TestQuery: a parameter that says no means no, and a call that deletes something refuses parameters from which it
// would delete more than was meant.
func TestQuery(t *testing.T) {
	type query struct {
		Purge  bool   `query:"purge"`
		Client string `query:"client"`
	}
	for _, c := range []struct {
		request string
		want    query
		refused bool
	}{
		{request: "DELETE /"},
		{request: "DELETE /?purge=1", want: query{Purge: true}},
		{request: "DELETE /?purge=yes", want: query{Purge: true}},
		{request: "DELETE /?purge=0"},
		{request: "DELETE /?purge=False"},
		{request: "DELETE /?purge="},
		{request: "DELETE /?purge=never", refused: true},
		{request: "DELETE /?client=10.0.0.0/8", want: query{Client: "10.0.0.0/8"}},
		{request: "DELETE /?clients=10.0.0.0/8", refused: true},
		{request: "GET /?client=&other=1"},
	} {
		method, path, _ := strings.Cut(c.request, " ")
		var got query
		err := readQuery(httptest.NewRequest(method, path, nil), reflect.ValueOf(&got).Elem())
		if (err != nil) != c.refused || !c.refused && got != c.want {
			t.Errorf("%s: %+v, %v", c.request, got, err)
		}
	}
}
