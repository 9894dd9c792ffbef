package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// generous is the shortest time that a busy machine is trusted to need for nothing that takes it a moment otherwise.
const generous = 10 * time.Second

// TestSpeed: the verdict of a test must not depend on the speed of the machine. So in real time a test has no upper
// bound on the time that has passed, a unit test has no short timeout, and no test frees a port to use it later. The
// exceptions are in the list timed.
func TestSpeed(t *testing.T) {
	found := map[string]string{}
	for _, f := range inRealTime(testFuncs(t)) {
		if n, what := needsSpeed(f); n != nil {
			found[f.id()] = f.at(n) + " " + what
		}
	}
	compareWithList(t, found, "timed", timed)
}

// TestNeedsSpeed checks that TestSpeed knows each of these ways.
func TestNeedsSpeed(t *testing.T) {
	for body, want := range map[string]bool{
		`if time.Since(began) > time.Second {}`:                                    true,
		`took := time.Now().Sub(began); if limit < took {}`:                        true,
		`took := time.Since(began); if took > 3*before {}`:                         true,
		`context.WithTimeout(ctx, 300*time.Millisecond)`:                           true,
		`c.SetDeadline(time.Now().Add(time.Second))`:                               true,
		`c.LoginTimeout = 2 * time.Second`:                                         true,
		`serve(Config{Timeout: time.Second})`:                                      true,
		`select { case <-done: case <-time.After(time.Second): t.Fatal("late") }`:  true,
		`l, _ := net.Listen("tcp", "127.0.0.1:0"); a := l.Addr(); l.Close()`:       true,
		`l, _ := net.Listen("tcp", "127.0.0.1:0"); defer l.Close()`:                false,
		`select { case <-done: t.Fatal("early"); case <-time.After(time.Second):}`: false,
		`if time.Since(began) < time.Second || time.Since(began) > time.Minute {}`: false,
		`context.WithTimeout(ctx, 20*time.Second)`:                                 false,
		`synctest.Test(t, func(t *testing.T) { c.Timeout = time.Second })`:         false,
	} {
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, "", "package x; func TestX() { helper() }; func helper() {"+body+"}", 0)
		if err != nil {
			t.Fatal(err)
		}
		if slices.ContainsFunc(inRealTime(funcsOf(files, "x/x_test.go", file)), func(f testFunc) bool {
			n, _ := needsSpeed(f)
			return n != nil
		}) != want {
			t.Errorf("%s: refused: %v", body, !want)
		}
	}
}

// inRealTime returns the functions that a test without a bubble may reach. Functions are told apart by their names.
func inRealTime(all []testFunc) (real []testFunc) {
	uses, users := map[string][]string{}, map[string][]string{}
	var bubbles, roots []string
	for _, f := range all {
		for n := range ast.Preorder(f.body) {
			if name, ok := n.(*ast.Ident); ok {
				used := f.dir + ":" + name.Name
				uses[f.id()], users[used] = append(uses[f.id()], used), append(users[used], f.id())
			} else if call, ok := n.(*ast.CallExpr); ok && called(call) == "synctest.Test" {
				bubbles = append(bubbles, f.id())
			}
		}
		if f.isRig || strings.HasPrefix(f.name, "Test") || strings.HasPrefix(f.name, "Fuzz") {
			roots = append(roots, f.id())
		}
	}
	reached := reach(roots, uses, reach(bubbles, users, nil))
	return slices.DeleteFunc(all, func(f testFunc) bool { return !reached[f.id()] })
}

// reach returns everything that the edges lead to from the first ones, without passing one that is left out.
func reach(first []string, edges map[string][]string, leftOut map[string]bool) map[string]bool {
	seen := map[string]bool{}
	for next := first; len(next) > 0; next = next[1:] {
		if id := next[0]; !seen[id] && !leftOut[id] {
			seen[id], next = true, append(next, edges[id]...)
		}
	}
	return seen
}

// elapses matches an expression that reads how much time has passed.
var elapses = regexp.MustCompile(`time\.Since\(|time\.Now\(\)\.Sub\(`)

// needsSpeed returns the first place in a function that may fail on a busy machine, and what to do about it.
func needsSpeed(f testFunc) (ast.Node, string) {
	const force = ": force the order, count work, use synctest.Test or a benchmark"
	elapsed, listeners := map[string]bool{}, map[string]bool{} // the variables of these kinds
	var cleanupEnd token.Pos                                   // where the last call of t.Cleanup ends
	isElapsed := func(e ast.Expr) bool { s := types.ExprString(e); return elapsed[s] || elapses.MatchString(s) }
	for n := range ast.Preorder(f.body) {
		switch n := n.(type) {
		case *ast.AssignStmt:
			for i, value := range n.Rhs {
				name := types.ExprString(n.Lhs[i])
				elapsed[name] = elapsed[name] || isElapsed(value)
				listeners[name] = strings.HasPrefix(types.ExprString(value), "net.Listen(") &&
					strings.HasSuffix(types.ExprString(value), `:0")`)
			}
		case *ast.BinaryExpr:
			if (n.Op == token.GTR || n.Op == token.GEQ) && isElapsed(n.X) && !isGenerous(n.Y) ||
				(n.Op == token.LSS || n.Op == token.LEQ) && isElapsed(n.Y) && !isGenerous(n.X) {
				return n, "bounds the real time that has passed" + force
			}
		case *ast.CallExpr:
			if strings.HasSuffix(called(n), ".Cleanup") {
				cleanupEnd = n.End()
			}
		case *ast.ExprStmt:
			if l, ok := strings.CutSuffix(types.ExprString(n.X), ".Close()"); ok && listeners[l] &&
				n.Pos() > cleanupEnd {
				return n, "frees a port, which another test may get: use porttest.Reserve"
			}
		}
		// The daemons of system tests have real timeouts, and their tests wait for conditions, with local.Timeout.
		if !strings.HasPrefix(f.dir, "systemtest/") && slices.ContainsFunc(timeouts(n), isShort) {
			return n, "has a short timeout in real time" + force
		}
	}
	return nil, ""
}

// timeouts returns the durations that a node sets as time limits.
func timeouts(n ast.Node) (limits []ast.Expr) {
	isLimit := func(e ast.Expr) bool { return strings.HasSuffix(strings.ToLower(types.ExprString(e)), "timeout") }
	switch n := n.(type) {
	case *ast.CallExpr:
		if name := called(n); name == "context.WithTimeout" || name == "await.Within" || name == "time.Now().Add" {
			return n.Args
		}
	case *ast.AssignStmt:
		for i, value := range n.Rhs {
			if isLimit(n.Lhs[i]) || strings.Contains(types.ExprString(n.Lhs[i]), "Timeouts.") {
				limits = append(limits, value)
			}
			if call, ok := value.(*ast.CallExpr); ok && called(call) == "time.After" {
				limits = append(limits, call.Args...)
			}
		}
	case *ast.KeyValueExpr:
		if isLimit(n.Key) {
			return []ast.Expr{n.Value}
		}
	case *ast.CommClause: // A case without statements is a pause, or shows that nothing has happened.
		if s, ok := n.Comm.(*ast.ExprStmt); ok && len(n.Body) > 0 {
			if call, ok := s.X.(*ast.UnaryExpr).X.(*ast.CallExpr); ok && called(call) == "time.After" {
				return call.Args
			}
		}
	}
	return limits
}

// literal returns the value of an expression such as time.Second or 3 * time.Second, and 0 for all others.
func literal(e ast.Expr) time.Duration {
	factor, unit, ok := strings.Cut(types.ExprString(e), " * ")
	if !ok {
		factor, unit = "1", factor
	}
	n, _ := strconv.Atoi(factor) // It is 0 if that is no number.
	return time.Duration(n) * map[string]time.Duration{"time.Microsecond": time.Microsecond,
		"time.Millisecond": time.Millisecond, "time.Second": time.Second, "time.Minute": time.Minute,
		"time.Hour": time.Hour}[unit]
}

func isShort(e ast.Expr) bool { return literal(e) > 0 && literal(e) < generous }

// isGenerous tells whether a bound only guards against a hang.
func isGenerous(e ast.Expr) bool {
	name := types.ExprString(e)
	return literal(e) >= generous || slices.Contains([]string{"waitLimit", "hangTimeout", "local.Timeout"}, name)
}
