package luks

import (
	"bytes"
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/recoverykey"
)

// makers lists all functions that make a file, a directory, a mapping, a loop device or a mount. Each key says how such
// a thing is removed again, or why it need not be.
var makers = map[string]string{
	"it is in a workspace, or has the name of one": `buildFromFile decryptsData fillState format InMemory makeKey
		newWorkspace replaceFile testKeysOnImage`,
	"the kernel ends it with its last user":          "attachLoop configureLoop",
	"Sweep discards a conversion that has not ended": "buildNewFile",
	"it stays": `allowClients backUpHeader bind clevis Do holdKey lockState mapPool mountState noteRestored openState
		reencryptState unlock updateConsole`,
	"it makes what its caller names":                    "copyFile copyState makeDir",
	"it is in the state, and has only what is in there": "writeOwned",
}

// TestMakers: a process of root can be killed at any time. So for all that it makes, somebody has decided what ends it.
func TestMakers(t *testing.T) {
	makes := regexp.MustCompile(`^(Mkdir.*|makeDir|Create.*|O_CREATE?|WriteFile|Symlink|Link|Mk(nod|fifo).*|` +
		`Prepare|Replace(InOwnDir)?|luksOpen|[mM]ount|attach|LOOP_.*|"--find"|"dmsetup")$`)
	found := map[string]bool{}
	files, _ := filepath.Glob("*.go")
	for _, name := range slices.DeleteFunc(files, func(s string) bool { return strings.HasSuffix(s, "_test.go") }) {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range file.Decls {
			f, isFunc := d.(*ast.FuncDecl)
			if !isFunc || f.Name.Name == "NewMachine" {
				continue
			}
			for n := range ast.Preorder(f.Body) {
				word, _ := n.(*ast.Ident)
				text, _ := n.(*ast.BasicLit)
				if word != nil && makes.MatchString(word.Name) || text != nil && makes.MatchString(text.Value) {
					found[f.Name.Name] = true
				}
			}
		}
	}
	for name := range strings.FieldsSeq(strings.Join(slices.Collect(maps.Values(makers)), " ")) {
		if !found[name] {
			t.Errorf("%s makes nothing", name)
		}
		delete(found, name)
	}
	for name := range found {
		t.Errorf("%s makes something: what ends that if the process is killed? Usually it belongs in a workspace", name)
	}
}

// killed returns the machine as it would be if its process were killed now. The files stay, and their locks end.
func (b *bench) killed() *bench {
	next := &bench{t: b.t, mounts: maps.Clone(b.mounts), keyOf: maps.Clone(b.keyOf),
		Machine: &Machine{root: b.t.TempDir(), log: b.log}}
	moved := func(path string) string { return strings.Replace(path, b.root, next.root, 1) }
	next.state, next.run = moved(b.state), next.program
	next.attach, next.formats = next.attachModel, b.formats
	b.must(errors.Join(os.Chmod(next.root, 0o755), os.Chmod(filepath.Dir(next.root), 0o755)))
	b.must(filepath.WalkDir(b.root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		} else if d.IsDir() {
			return os.MkdirAll(moved(path), 0o700)
		}
		return os.Link(path, moved(path))
	}))
	return next
}

// temporaries returns all in root's own places that is not meant to stay.
func (b *bench) temporaries() (all []string) {
	stays := regexp.MustCompile(`/(control|why|refused|\.curlrc|binding|tang|headers|` +
		`headers/(state|[0-9a-f]{32})|tang/.*-\w+\.jwk)$`)
	for _, dir := range []string{runtimeDir, unlockDir, unlockDir + "/tang", headerBackupDir, mapperPath("")} {
		found, _ := filepath.Glob(b.path(dir, "*"))
		all = append(all, slices.DeleteFunc(found, stays.MatchString)...)
	}
	if exists(b.newFile()) && !IsLocked(b.state) {
		all = append(all, b.newFile())
	}
	for _, at := range slices.Sorted(maps.Keys(b.mounts)) {
		if b.path(at) != b.state {
			all = append(all, "a mount at "+at)
		}
	}
	return all
}

// TestKilled kills root's process before and after each program. The next one removes all that was temporary, and
// nothing of a process that still works.
func TestKilled(t *testing.T) {
	b, key, seen := newBench(t), recoverykey.New(), map[string]bool{}
	h, _ := b.newPool(0, key)
	kill := func() {
		was, next := b.temporaries(), b.killed()
		for _, left := range was {
			for _, kind := range []string{"/mapper/", "/header", "/*.jwk", "a mount", ".luks.new"} {
				inside, _ := filepath.Glob(left + kind)
				seen[kind] = seen[kind] || strings.Contains(left, kind) || inside != nil
			}
		}
		if next.Sweep(t.Context()); next.temporaries() != nil {
			t.Fatal("these are left:", next.temporaries())
		}
		other := &Machine{root: b.root, state: b.state, run: b.program, log: b.log}
		if other.Sweep(t.Context()); !slices.Equal(b.temporaries(), was) {
			t.Fatalf("a sweep has left %v of %v, which are in use", b.temporaries(), was)
		}
	}
	b.run = b.around(kill)
	_, err := b.Do(t.Context(), Request{Op: MakeKey, Policy: catalog.UnlockPolicy{Round: "0123456789abcdef"}})
	b.must(errors.Join(err, b.do(Bind, key), b.do(Encrypt, key), b.do(AddSlot, key)))
	b.unmount()
	b.write(b.stateFile(), 0, others(headerSize))
	b.write(h.path, 0, make([]byte, headerSize))
	b.must(errors.Join(b.do(Unlock, key), b.restorePool(t.Context(), h.path, []recoverykey.Key{key})))
	if slices.Contains(slices.Collect(maps.Values(seen)), false) || b.temporaries() != nil {
		t.Errorf("these kinds were seen: %v; and these are left in the end: %v", seen, b.temporaries())
	}
}

// TestSweepKeepsState: the file of a conversion stays if it may be the only state.
func TestSweepKeepsState(t *testing.T) {
	b, key := newBench(t), recoverykey.New()
	b.must(errors.Join(os.WriteFile(filepath.Join(b.state, "vote"), []byte("first"), 0o600),
		b.buildNewFile(t.Context(), b.state, minStateSize, []recoverykey.Key{key}), b.markLocked()))
	for _, hidden := range []string{filepath.Join(b.state, identityName), b.state} {
		b.must(os.Rename(hidden, b.path("aside")))
		b.Sweep(t.Context())
		b.must(os.Mkdir(hidden, 0o700)) // The identity cannot be read, or the state's disk is not mounted yet.
		b.Sweep(t.Context())
		b.must(errors.Join(os.RemoveAll(hidden), os.Rename(b.path("aside"), hidden)))
	}
	b.Sweep(t.Context())
	b.wantUnlocked(key, "first")
}

// TestLeftFiles has the points at which no program runs. A file with a key is removed wherever it was left,
// by the start of the service and by the next workspace.
func TestLeftFiles(t *testing.T) {
	b := newBench(t)
	dir, discard, err := b.InMemory(t.Context())
	b.must(err)
	defer discard()
	b.write(filepath.Join(dir, identityName), 0, others(100))
	for _, parent := range []string{unlockDir, serverKeys, headerBackupDir} {
		w, err := b.newWorkspace(t.Context(), b.path(parent))
		b.must(err)
		defer b.removeWorkspace(t.Context(), w)
		b.write(w.at("next"), 0, others(100))
	}
	for name, start := range map[string]func(*bench){
		"the service": func(next *bench) {
			l, err := net.Listen("unix", next.path("socket"))
			b.must(errors.Join(err, l.Close()))
			if err := next.Serve(t.Context(), l, b.log); !errors.Is(err, net.ErrClosed) {
				t.Error(err)
			}
		},
		"a workspace": func(next *bench) {
			b.must(next.replaceFile(t.Context(), next.path(unlockDir, "binding"), nil,
				0o600))
		},
	} {
		next := b.killed()
		before := next.temporaries()
		if start(next); len(before) != 4 || next.temporaries() != nil {
			t.Errorf("%s leaves %v of %v", name, next.temporaries(), before)
		}
	}
}

// TestBusyMapping: a mapping that cannot be closed is not forgotten.
func TestBusyMapping(t *testing.T) {
	b := newBench(t)
	b.before = func(string) error { return errors.New("it is in use") }
	b.must(b.withWorkspace(t.Context(), b.path(runtimeDir), func(w workspace) error {
		return os.WriteFile(b.path(mapperPath(w.mapping())), nil, 0o600)
	}))
	b.before = nil
	if b.Sweep(t.Context()); b.temporaries() != nil {
		t.Error(b.temporaries())
	}
}

// TestLoop: the loop device of a trial shows the right bytes, cannot write, and ends with its last user.
func TestLoop(t *testing.T) {
	b := newBench(t)
	h := header{path: b.path("disk"), at: mib}
	b.write(h.path, h.at, others(mib))
	device, release, err := attachLoop(h)
	if errors.Is(err, os.ErrPermission) || errors.Is(err, os.ErrNotExist) {
		t.Skip("needs root, and loop devices: ", err)
	}
	b.must(err)
	defer release()
	f, err := os.Open(device)
	b.must(err)
	defer f.Close()
	info, err := unix.IoctlLoopGetStatus64(int(f.Fd()))
	b.must(err)
	const flags = unix.LO_FLAGS_READ_ONLY | unix.LO_FLAGS_AUTOCLEAR
	if info.Flags&flags != flags || !bytes.Equal(b.read(device), others(mib)) {
		t.Errorf("the device has other bytes, or its flags %#x are wrong", info.Flags)
	}
}
