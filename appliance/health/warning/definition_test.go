package warning

import (
	"reflect"
	"testing"
)

// TestEachDefinitionHasItsFunctions checks the types with which callWithArgs calls the functions of every kind.
func TestEachDefinitionHasItsFunctions(t *testing.T) {
	for _, d := range definitions() {
		signature := func(result reflect.Type, more ...reflect.Type) reflect.Type {
			in := append([]reflect.Type{reflect.TypeFor[Subject](), d.args}, more...)
			return reflect.FuncOf(in, []reflect.Type{reflect.SliceOf(result)}, false)
		}

		for _, f := range []struct {
			name     string
			function any
			want     reflect.Type
		}{
			{"causes", d.causes, signature(reflect.TypeFor[ID](), reflect.TypeFor[Dependencies]())},
			{"affects", d.affects, signature(reflect.TypeFor[Subject]())},
			{"buttons", d.buttons, signature(reflect.TypeFor[Button]())},
		} {
			if got := reflect.TypeOf(f.function); got != f.want {
				t.Errorf("the function %s of %s is a %v, want a %v", f.name, d.Kind, got, f.want)
			}
		}

		if d.args.Kind() == reflect.Interface {
			t.Errorf("the arguments of %s are an interface, want the type that its warnings have", d.Kind)
		}
	}
}

func TestFunctionsOfADefinitionGetTheSubjectAndTheArguments(t *testing.T) {
	kind := declare(declaration[string]{
		describe: func(Subject, string) description { return description{} },
		affects:  func(s Subject, node string) []Subject { return []Subject{s, Node(node)} },
	})

	w := kind.About(Node("subject"), "argument")
	got := callWithArgs[Subject](kind.definition, kind.definition.affects, w)
	if want := []Subject{Node("subject"), Node("argument")}; !reflect.DeepEqual(got, want) {
		t.Errorf("the warning affects %v, want %v", got, want)
	}

	w.Args = nil
	if got := callWithArgs[Subject](kind.definition, kind.definition.affects, w); got != nil {
		t.Errorf("a warning without its arguments affects %v, want nothing", got)
	}
}
