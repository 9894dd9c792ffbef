package api

import (
	"context"
	"errors"
	"net/http"
	"reflect"
	"strings"
	"testing"
)

type transport func(*http.Request) error

func (f transport) RoundTrip(r *http.Request) (*http.Response, error) { return nil, f(r) }

// TestClientCalls: each method of Client makes a call that is in the server's table, and fills in its whole path.
func TestClientCalls(t *testing.T) {
	w := newWorld(t)
	c, method, sent := w.client(t, w.as.URL), "", 0
	c.http.Transport = transport(func(r *http.Request) error {
		sent++
		if _, pattern := w.a.server.mux.Handler(r); pattern == "/" || strings.Contains(r.URL.Path, "{") {
			t.Errorf("%s: there is no call %s %s", method, r.Method, r.URL)
		}
		t.Log(method, r.Method, r.URL.RequestURI())
		return errors.New("this is only a test")
	})
	all := reflect.ValueOf(c)
	for i := range all.NumMethod() {
		f := all.Method(i)
		if f.Type().NumIn() == 0 || f.Type().In(0) != reflect.TypeFor[context.Context]() {
			continue
		}
		in := []reflect.Value{reflect.ValueOf(t.Context())}
		for k := 1; k < f.Type().NumIn(); k++ {
			if f.Type().IsVariadic() && k == f.Type().NumIn()-1 {
				break
			}
			arg := reflect.New(f.Type().In(k)).Elem()
			if arg.Kind() == reflect.String {
				arg.SetString("a/b")
			} else if name, ok := arg.Addr().Interface().(*BackupName); ok {
				*name = BackupName{Volume: "a/b", Backup: "a/b"}
			}
			in = append(in, arg)
		}
		before := sent
		method = all.Type().Method(i).Name
		if f.Call(in); sent == before {
			t.Errorf("%s makes no call", method)
		}
	}
}
