package lint

import (
	"cmp"
	"flag"
	"fmt"
	"go/types"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/ssa"
	"golang.org/x/tools/go/ssa/ssautil"
)

var updateKeys = flag.Bool("update", false, "TestJSONKeys: write testdata/json_keys.txt")

// keysFile has one line for each struct that is stored or sent as JSON, with its keys in their order. It has no Go
// names, so a rename leaves it unchanged, and every change of it is a change of a format (docs/dev/FORMATS.md).
const keysFile = "testdata/json_keys.txt"

// notEncoding are the packages that take a value of any type, and never encode it as JSON.
var notEncoding = []string{"container/heap", "container/list", "context", "errors", "fmt", "log/slog", "reflect",
	"runtime", "sync", "sync/atomic", "encoding/asn1", "encoding/binary", "encoding/xml", "html/template",
	"github.com/alecthomas/kong", "github.com/BurntSushi/toml"}

// withoutJSON are the packages whose own types never become JSON, although they convert them to any.
var withoutJSON = []string{"appliance/backup/repository/sharetest", "appliance/network/resume", "internal/sim",
	"nfs/memshare", "nfs/share", "replication/initiator"}

// TestJSONKeys: each field that is stored or sent has an explicit key, and no key changes unnoticed. Otherwise the name
// of a Go field is the format, and renaming it drops what older releases have written.
func TestJSONKeys(t *testing.T) {
	program, _ := ssautil.Packages(productPackages(t), ssa.InstantiateGenerics)
	program.Build()
	structs := map[string]string{} // from a line of keysFile to a struct that has these keys
	for s := range encodedStructs(program) {
		var keys []string
		for i := range s.NumFields() {
			switch key, encoded := jsonKey(s, i); {
			case encoded && key == "":
				t.Errorf("%s: %s is stored or sent, and needs an explicit JSON key",
					program.Fset.Position(s.Field(i).Pos()), s.Field(i).Name())
			case encoded:
				keys = append(keys, key)
			}
		}
		if len(keys) > 0 {
			structs[strings.Join(keys, " ")] = program.Fset.Position(s.Field(0).Pos()).String()
		}
	}
	if *updateKeys && !t.Failed() {
		text := strings.Join(slices.Sorted(maps.Keys(structs)), "\n") + "\n"
		if err := os.WriteFile(keysFile, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(keysFile)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); structs[line] == "" {
			t.Errorf("no struct has these keys any more, which older releases write and expect: %s", line)
		}
		delete(structs, line)
	}
	for keys, place := range structs {
		t.Errorf("%s: these keys are new: %s. Describe them in FORMATS.md, or those of the catalog in their comments, "+
			"and run this test with -update", place, keys)
	}
}

// jsonKey returns the explicit key of a field, if it has one, and whether the field is encoded under a key at all.
func jsonKey(s *types.Struct, i int) (key string, encoded bool) {
	field, tag := s.Field(i), reflect.StructTag(s.Tag(i))
	key, _, _ = strings.Cut(tag.Get("json"), ",")
	if key == "" && tag.Get("query") != "" {
		return "?" + tag.Get("query"), true
	}
	inner := field.Type()
	if p, ok := inner.Underlying().(*types.Pointer); ok {
		inner = p.Elem()
	}
	if _, isStruct := inner.Underlying().(*types.Struct); isStruct && field.Embedded() && key == "" {
		return "", false // Its fields take its place.
	}
	return key, field.Exported() && tag.Get("json") != "-"
}

// encodedStructs returns the product's structs that may reach an encoder. All encoders take a value of type any, so
// these are the structs in whatever is converted to that type, unless it goes straight to a package of notEncoding.
func encodedStructs(program *ssa.Program) map[*types.Struct]bool {
	f := structFinder{structs: map[*types.Struct]bool{}, seen: map[string]bool{}}
	var conversions []ssa.Value
	for fn := range ssautil.AllFunctions(program) {
		if own := cmp.Or(fn.Origin(), fn).Pkg; own != nil &&
			slices.Contains(withoutJSON, strings.TrimPrefix(own.Pkg.Path(), module)) {
			continue
		}
		for in := range instructions(fn) {
			switch in := in.(type) {
			case *ssa.MakeInterface:
				f.inInterfaces = append(f.inInterfaces, in)
				conversions = append(conversions, in)
			case *ssa.ChangeInterface:
				conversions = append(conversions, in)
			}
		}
	}
	for _, v := range conversions {
		if v.Type().Underlying().(*types.Interface).Empty() && slices.ContainsFunc(*v.Referrers(), mayEncode) {
			f.add((*v.(ssa.Instruction).Operands(nil)[0]).Type())
		}
	}
	return f.structs
}

// mayEncode reports whether an instruction that uses a value of type any can pass it on to an encoder.
func mayEncode(use ssa.Instruction) bool {
	switch use := use.(type) {
	case *ssa.Panic, *ssa.TypeAssert, *ssa.BinOp:
		return false
	case *ssa.Store: // A pointer in a field is a handle, and the variadic arguments of a function are printed.
		if made, ok := use.Val.(*ssa.MakeInterface); ok {
			_, isPointer := made.X.Type().(*types.Pointer)
			if _, inField := use.Addr.(*ssa.FieldAddr); isPointer && inField {
				return false
			}
		}
		element, _ := use.Addr.(*ssa.IndexAddr)
		if element != nil {
			list, _ := element.X.(*ssa.Alloc)
			return list == nil || list.Comment != "varargs"
		}
	case ssa.CallInstruction:
		if callee := use.Common().StaticCallee(); callee != nil && callee.Object() != nil {
			return !slices.Contains(notEncoding, callee.Object().Pkg().Path())
		}
	}
	return true
}

// structFinder collects the structs that an encoder visits.
type structFinder struct {
	structs      map[*types.Struct]bool
	seen         map[string]bool      // the types that were visited
	inInterfaces []*ssa.MakeInterface // all places where a value is put into an interface
}

func (f *structFinder) add(t types.Type) {
	t = types.Unalias(t)
	if named, ok := t.(*types.Named); ok {
		pkg := named.Obj().Pkg()
		id := fmt.Sprint(named, named.Obj().Pos()) // Types in different functions can have the same name.
		if f.seen[id] || pkg == nil || !strings.HasPrefix(pkg.Path(), module) || encodesItself(named) {
			return
		}
		f.seen[id] = true
	}
	switch under := t.Underlying().(type) {
	case *types.Struct:
		if under.NumFields() == 0 || !strings.HasPrefix(under.Field(0).Pkg().Path(), module) {
			return
		}
		f.structs[under] = true
		for i := range under.NumFields() {
			if _, encoded := jsonKey(under, i); encoded || under.Field(i).Embedded() {
				f.add(under.Field(i).Type())
			}
		}
	case *types.Interface:
		for _, made := range f.inInterfaces {
			if !under.Empty() && types.Identical(made.Type(), t) {
				f.add(made.X.Type())
			}
		}
	case *types.Chan:
	case interface{ Elem() types.Type }:
		f.add(under.Elem())
	}
}

// encodesItself reports whether the encoder takes a type's text, and never looks at its fields.
func encodesItself(t *types.Named) bool {
	return types.NewMethodSet(t).Lookup(nil, "MarshalText") != nil
}
