package api

import (
	"errors"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// argumentsOfKinds has the arguments that the handler of each kind of call must get after its context. It repeats the
// names of the parameters in endpoint_kinds.go, because Binding.invoke can only go by their types and positions.
var argumentsOfKinds = map[string][]string{
	"declareHandler":       {"input"},
	"declareActionHandler": {"input"},
	"dryRunHandler":        {"input"},
	"getHandler":           {},
	"getOneHandler":        {"first name"},
	"getByHandler":         {"query"},
	"postHandler":          {"request id", "body"},
	"postToHandler":        {"request id", "first name", "body"},
	"postToNestedHandler":  {"request id", "first name", "second name", "body"},
	"triggerHandler":       {"request id"},
	"actHandler":           {"request id", "first name"},
	"actWithHandler":       {"request id", "first name", "body"},
}

// TestEachHandlerGetsItsArguments calls every declared call with a different value in each part of its input.
func TestEachHandlerGetsItsArguments(t *testing.T) {
	for _, binding := range allEndpoints() {
		if binding.row.serve != nil {
			continue // The compiler checks the function that calls this handler.
		}

		handlerType := reflect.TypeOf(binding.handler)
		kind, _, _ := strings.Cut(handlerType.Name(), "[")
		want, isKnown := argumentsOfKinds[kind]
		if binding.row.adapt != nil {
			handlerType = reflect.TypeOf(binding.row.adapt(binding.handler))
			want, isKnown = []string{"input"}, true
			binding.row.adapt = nil
		}
		if !isKnown {
			t.Errorf("%s has the kind %q, want a line for it in argumentsOfKinds", binding.row.pattern, kind)
			continue
		}

		got, _, err := invokeWithRecorder(t, binding, handlerType, nil)
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("the handler of %s got %q (%v), want %q", binding.row.pattern, got, err, want)
		}
	}
}

func TestEachHandlersAnswerAndErrorReachTheCaller(t *testing.T) {
	refusal := errors.New("refused")

	for _, binding := range allEndpoints() {
		if binding.row.serve != nil || binding.row.adapt != nil {
			continue
		}
		handlerType := reflect.TypeOf(binding.handler)

		_, answer, err := invokeWithRecorder(t, binding, handlerType, nil)
		if err != nil || reflect.TypeOf(answer) != binding.answer {
			t.Errorf("%s answered a %T (%v), want a %v", binding.row.pattern, answer, err, binding.answer)
		}
		if handlerType.NumOut() == 1 && reflect.ValueOf(answer).IsZero() {
			t.Errorf("%s answered %+v, want it to report its success", binding.row.pattern, answer)
		}

		if _, _, err := invokeWithRecorder(t, binding, handlerType, refusal); !errors.Is(err, refusal) {
			t.Errorf("%s returned %v, want the error of its handler", binding.row.pattern, err)
		}
	}
}

// invokeWithRecorder makes a call whose handler returns the given error, and says what that handler has received.
func invokeWithRecorder(t *testing.T, binding Binding, handlerType reflect.Type, failure error) (
	arguments []string, answer any, err error) {
	binding.handler = reflect.MakeFunc(handlerType, func(in []reflect.Value) []reflect.Value {
		for _, argument := range in[1:] {
			arguments = append(arguments, describeArgument(binding, argument))
		}

		var results []reflect.Value
		if handlerType.NumOut() == 2 {
			results = append(results, reflect.Zero(handlerType.Out(0)))
		}

		return append(results, reflect.ValueOf(&failure).Elem())
	}).Interface()

	request := httptest.NewRequestWithContext(t.Context(), binding.row.method(), "/", nil)
	for i, wildcard := range inPath.FindAllStringSubmatch(binding.row.pattern, -1) {
		request.SetPathValue(wildcard[1], []string{"first name", "second name", "third name"}[i])
	}

	body := "{}"
	if binding.body.Kind() == reflect.Slice {
		body = "[]"
	}

	answer, err = binding.call(nil).do(t.Context(), request, "request id", []byte(body))
	return arguments, answer, err
}

// describeArgument names the part of the input that a handler's argument is.
func describeArgument(binding Binding, argument reflect.Value) string {
	switch {
	case argument.Kind() == reflect.String:
		return argument.String()
	case argument.Type() == binding.query && binding.query == binding.body:
		return "the query or the body, which have the same type"
	case argument.Type() == binding.query:
		return "query"
	case argument.Type() == binding.body:
		return "body"
	}

	wantName := ""
	if strings.Contains(binding.row.pattern, "{") {
		wantName = "first name"
	}
	if argument.FieldByName("Request").String() != "request id" || argument.FieldByName("Name").String() != wantName {
		return "an input with a wrong request id or name"
	}

	return "input"
}
