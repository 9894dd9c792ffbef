package lint

import (
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"math"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// quantity matches a number of the manual, with its unit.
const quantity = `\b(\d+(?:[,.]\d+)*)(?: (KiB|MiB|GiB|TiB|s|minutes|million)\b)?`

// numberWord matches a number that is spelled out. The word "one" has too many other uses.
const numberWord = `(?i:\b(?:two|three|four|five|six|seven|eight|nine|ten|eleven|twelve|dozen|\w+teen|` +
	`(?:twen|thir|for|fif|six|seven|eigh|nine)ty|hundred|thousand)\b)`

// units has the factors of these units. Those of times lead to a time.Duration.
var units = map[string]float64{"": 1, "million": 1e6, "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30, "TiB": 1 << 40,
	"s": float64(time.Second), "minutes": float64(time.Minute)}

func TestStatedLimitsAreListed(t *testing.T) {
	for _, found := range unlistedNumbers(limitsInManual(t)) {
		t.Errorf("expected a row of statedLimits, and a test at the value, for the number in %q", found)
	}
}

func TestUnlistedLimitIsFound(t *testing.T) {
	for _, page := range []string{
		"## Limits of a node\nA node has up to 64 pools and 12 fans.",
		"## Limits\n| fans | 12 |",
		"## Memory\nA node of 80 MiB has at most 12 fans.",
		"## Features\nA node takes up to 12 fans.",
		"## Features\nA node takes no more than 12 fans.",
		"## Features\nA node cannot have more than 12 fans.",
		"## Features\nThe fans are limited to 12.",
		"## Features\nThe maximum is 12 fans.",
		"## Features\nA node has a limit of 12 fans.",
		"## Features\nA node has 1 to 12 fans.",
		"## Features\nA node has at most twelve fans.",
		"## Limits\nA node has twelve fans.",
		"## Limits\n### Fans\nA node has 12 fans.",
		"## Known limits\nA node has 12 fans.",
	} {
		if found := unlistedNumbers(limitsIn(page)); len(found) == 0 {
			t.Errorf("expected an unlisted number in %q, got none", page)
		}
	}
}

func TestStatedLimitsEqualTheirConstants(t *testing.T) {
	text := limitsInManual(t)

	for _, limit := range statedLimits {
		expression, err := parser.ParseExpr(limit.value)
		if err != nil {
			t.Fatal(err)
		}

		want, _ := constant.Float64Val(evaluate(t, limit.dir, expression))

		matches := limit.pattern().FindAllStringSubmatch(text, -1)
		if len(matches) == 0 {
			t.Errorf("expected the manual to state %q", limit.phrase)
		}

		for _, match := range matches {
			number, err := strconv.ParseFloat(strings.ReplaceAll(match[1], ",", ""), 64)
			if err != nil || math.Round(number*units[match[2]]) != want {
				t.Errorf("the manual says %q, but %s in %s is %.0f", match[0], limit.value, limit.dir, want)
			}
		}
	}
}

// A replica in a directory has up to five open files, and its newest log two more. Each older log has one while a
// snapshot is read.
func TestServiceMayOpenAllFilesAtTheLimits(t *testing.T) {
	var needed int64

	for dir, sum := range map[string]string{
		catalogDir:   "7*MaxVolumes + MaxAllSnapshots",
		httplimitDir: "maxAnonymous + maxWaiting + maxAuthenticated",
		"target":     "Connections",
		"nfs/rpc":    "Connections + Unknown",
	} {
		expression, err := parser.ParseExpr(sum)
		if err != nil {
			t.Fatal(err)
		}

		files, _ := constant.Int64Val(evaluate(t, dir, expression))
		needed += files
	}

	unit, err := os.ReadFile("../../packaging/systemd/pmsapp.service")
	if err != nil {
		t.Fatal(err)
	}

	_, rest, _ := strings.Cut(string(unit), "\nLimitNOFILE=")
	value, _, _ := strings.Cut(rest, "\n")

	allowed, err := strconv.ParseInt(value, 10, 64)
	if err != nil || allowed < needed {
		t.Errorf("expected a LimitNOFILE of at least %d, got %q", needed, value)
	}
}

func TestStatedLimitsHaveTests(t *testing.T) {
	funcs := testFuncs(t)

	for _, limit := range statedLimits {
		id := limit.test
		if !strings.Contains(id, ":") {
			id = limit.dir + ":" + id
		}

		if !slices.ContainsFunc(funcs, func(f testFunc) bool { return f.id() == id }) {
			t.Errorf("expected the test %s to run the limit %q, but there is no such test", id, limit.phrase)
		}
	}
}

func (l statedLimit) pattern() *regexp.Regexp {
	return regexp.MustCompile(strings.Replace(regexp.QuoteMeta(l.phrase), "#", quantity, 1))
}

func limitsInManual(t *testing.T) (text string) {
	t.Helper()

	for _, name := range []string{"README.md", "docs/SIZING.md"} {
		page, err := os.ReadFile("../../" + name)
		if err != nil {
			t.Fatal(err)
		}

		text += limitsIn(string(page))
	}

	return text
}

// limitsIn returns the sections of a page that are about limits, and the phrases of the other sections that bound a
// number. Each part is one line.
func limitsIn(page string) (text string) {
	const bounds = `at most|up to|more than|limit(?:s|ed)? (?:is|of|to)|maximum(?: is| of)?|\b1 to`

	bounded := regexp.MustCompile(`(?i)(?:` + bounds + `) (?:about )?(?:` + quantity + `|` + numberWord + `)[^.,;:|]*`)

	for section := range strings.SplitSeq("\n"+page, "\n## ") {
		title, _, _ := strings.Cut(section, "\n")
		section = strings.Join(strings.Fields(section), " ")

		if !strings.Contains(strings.ToLower(title), "limits") || strings.HasPrefix(section, "# ") {
			section = strings.Join(bounded.FindAllString(section, -1), "\n")
		}

		text += section + "\n"
	}

	return text
}

// unlistedNumbers returns the numbers of a text that no listed phrase explains, each with the words around it.
func unlistedNumbers(text string) (found []string) {
	var explained [][]int

	for _, limit := range statedLimits {
		explained = append(explained, limit.pattern().FindAllStringIndex(text, -1)...)
	}

	for _, phrase := range noLimits {
		explained = append(explained, regexp.MustCompile(regexp.QuoteMeta(phrase)).FindAllStringIndex(text, -1)...)
	}

	const context = 30 // bytes

	for _, at := range regexp.MustCompile(quantity+"|"+numberWord).FindAllStringIndex(text, -1) {
		if !slices.ContainsFunc(explained, func(span []int) bool { return span[0] <= at[0] && at[0] < span[1] }) {
			found = append(found, text[max(at[0]-context, 0):min(at[1]+context, len(text))])
		}
	}

	return found
}

// evaluate computes an integer expression of a package. It needs no type checker, which would be too slow for -short.
func evaluate(t *testing.T, dir string, expression ast.Expr) constant.Value {
	t.Helper()

	switch e := expression.(type) {
	case *ast.BasicLit:
		return constant.MakeFromLiteral(e.Value, e.Kind, 0)
	case *ast.ParenExpr:
		return evaluate(t, dir, e.X)
	case *ast.Ident:
		return evaluate(t, dir, definitionOf(t, dir, e.Name))
	case *ast.BinaryExpr:
		return operate(evaluate(t, dir, e.X), e.Op, evaluate(t, dir, e.Y))
	}

	name := types.ExprString(expression)

	unit, isKnown := map[string]time.Duration{"time.Second": time.Second, "time.Minute": time.Minute}[name]
	if !isKnown {
		t.Fatalf("expected an expression of integers in %s, got %s", dir, name)
	}

	return constant.MakeInt64(int64(unit))
}

func operate(x constant.Value, operator token.Token, y constant.Value) constant.Value {
	switch operator {
	case token.SHL:
		bits, _ := constant.Uint64Val(y)
		return constant.Shift(x, operator, uint(bits))
	case token.QUO:
		return constant.BinaryOp(x, token.QUO_ASSIGN, y) // This is how go/constant asks for an integer division.
	}

	return constant.BinaryOp(x, operator, y)
}

// definitionOf returns the value of a package's constant, or of a field in its function DefaultLimits.
func definitionOf(t *testing.T, dir, name string) (value ast.Expr) {
	t.Helper()

	search := func(node ast.Node) bool {
		switch n := node.(type) {
		case *ast.FuncDecl:
			return n.Name.Name == "DefaultLimits"
		case *ast.GenDecl:
			return n.Tok == token.CONST
		case *ast.ValueSpec:
			i := slices.IndexFunc(n.Names, func(id *ast.Ident) bool { return id.Name == name })
			if i >= 0 && i < len(n.Values) {
				value = n.Values[i]
			}
		case *ast.KeyValueExpr:
			if types.ExprString(n.Key) == name {
				value = n.Value
			}
		}

		return true
	}

	eachProductFile(t, func(at string, file *ast.File) {
		if path.Dir(at) == dir {
			ast.Inspect(file, search)
		}
	})

	if value == nil {
		t.Fatalf("expected %s to define %s", dir, name)
	}

	return value
}
