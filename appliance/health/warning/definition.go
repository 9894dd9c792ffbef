package warning

import "reflect"

// Of is a declared kind of warning whose arguments have the type A. It declares no methods, because the compiler would
// generate each of them for every type of arguments, and again in each package that names the kind.
type Of[A any] struct {
	Row
	// About builds a warning of this kind about a subject. Its text, Brief, severity and remedy follow from args.
	About func(s Subject, args A) Warning

	definition *definition
}

// declare makes a kind of warning from its declaration.
func declare[A any](d declaration[A]) Of[A] {
	shared := &definition{
		Row: d.Row, effect: d.effect, resolved: d.resolved, args: reflect.TypeFor[A](),
		causes: d.causes, affects: d.affects, buttons: d.buttons, isByHand: d.isByHand,
		describe: func(s Subject, args any) description { return d.describe(s, args.(A)) },
	}

	about := func(s Subject, args A) Warning {
		x := d.describe(s, args)
		w := Warning{Kind: d.Kind, Subject: s, Severity: 1, Args: args,
			Text: x.fullText(), Brief: x.brief(), Steps: x.steps, Remedy: x.remedy()}

		if d.part != nil {
			w.Part = d.part(args)
		}
		if d.severity != nil {
			w.Severity = d.severity(args)
		}

		return w
	}

	return Of[A]{Row: d.Row, About: about, definition: shared}
}

// definition is a declaration, whatever the type of its arguments is.
type definition struct {
	Row
	effect, resolved string
	isByHand         bool

	args     reflect.Type
	describe func(Subject, any) description
	// These are the functions of the declaration, which may be nil. Call them with callWithArgs.
	causes, affects, buttons any
}

// hasArgs tells whether a warning has the arguments of its kind. One that was read from an alarm has none.
func (d *definition) hasArgs(w Warning) bool { return reflect.TypeOf(w.Args) == d.args }

// callWithArgs calls one of a definition's functions. The result is nil if there is no such function, or if the
// warning lacks its arguments. The compiler cannot check this call, so TestEachDefinitionHasItsFunctions does it.
func callWithArgs[R any](d *definition, function any, w Warning, more ...reflect.Value) []R {
	f := reflect.ValueOf(function)
	if f.IsNil() || !d.hasArgs(w) {
		return nil
	}

	in := append([]reflect.Value{reflect.ValueOf(w.Subject), reflect.ValueOf(w.Args)}, more...)
	return f.Call(in)[0].Interface().([]R)
}
