package vault

import (
	"context"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"io"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/contain"
	"github.com/pmsapp/pmsapp/internal/recoverykey"
)

// bench is a Machine whose programs are models. A header is a file with one key on each line, and a mount puts the
// directory with the encrypted files in the place of another one.
type bench struct {
	*Machine
	t       *testing.T
	mounted string
	calls   int
	before  func(program string) error
}

func newBench(t *testing.T) *bench {
	root := t.TempDir()
	b := &bench{t: t, Machine: &Machine{root: root, state: filepath.Join(root, "state")}}
	b.run = b.program
	_, err := cluster.Init(b.state, "a", "192.0.2.1:7460", nil,
		func(*x509.Certificate) (string, error) { return "", nil })
	b.must(err)
	return b
}

func (b *bench) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

func (b *bench) do(op Op, keys ...recoverykey.Key) error {
	_, err := b.Do(b.t.Context(), Request{Op: op, Keys: keys})
	return err
}

func (b *bench) program(_ context.Context, in []string, name string, args ...string) ([]byte, error) {
	if b.calls++; b.before != nil {
		if err := b.before(name); err != nil {
			return nil, err
		}
	}
	switch name {
	case "cryptsetup":
		return nil, modelSlots(args[0], args[1], in)
	case "clevis":
		return []byte(in[0]), nil
	case "mkfs.ext4":
		b.must(errors.Join(os.RemoveAll(b.at("inside")), os.Mkdir(b.at("inside"), 0o700)))
	case "mount":
		b.mounted = args[1]
		b.must(errors.Join(os.Rename(b.mounted, b.at("beneath")), os.Rename(b.at("inside"), b.mounted)))
	case "umount":
		b.unmount()
	}
	return nil, nil
}

func modelSlots(action, header string, in []string) error {
	text, _ := os.ReadFile(header)
	slots := string(text)
	switch {
	case action == "luksFormat":
		slots = in[0] + "\n"
	case !strings.Contains(slots, in[0]):
		return errWrongKey
	case action == "luksAddKey":
		slots += in[1] + "\n"
	case action == "luksRemoveKey":
		slots = strings.Replace(slots, in[0]+"\n", "", 1)
	}
	return os.WriteFile(header, []byte(slots), 0o600)
}

func (b *bench) unmount() {
	if b.mounted != "" {
		b.must(errors.Join(os.Rename(b.mounted, b.at("inside")), os.Rename(b.at("beneath"), b.mounted)))
		b.mounted = ""
	}
}

// TestAdoptCrashes cuts the power at each call of a program. After the restart the node has its newest state, once.
func TestAdoptCrashes(t *testing.T) {
	key := recoverykey.New()
	for point, isReached := 1, true; isReached; point++ {
		b := newBench(t)
		vote, newest := filepath.Join(b.state, "vote"), "first"
		b.must(os.WriteFile(vote, []byte(newest), 0o600))
		b.before = func(string) error {
			if b.calls == point {
				panic("the power fails")
			}
			return nil
		}
		isReached = contain.Catch(func() { b.must(b.do(Encrypt, key)) }) != nil
		b.before = nil
		if b.unmount(); !IsLocked(b.state) {
			newest = "second"
			b.must(os.WriteFile(vote, []byte(newest), 0o600))
			b.must(b.do(Encrypt, key))
			b.unmount()
		}
		b.wantUnlocked(key, newest)
	}
}

// TestCrashAfterMark has the points at which no program is called: before and while the plain files are erased.
func TestCrashAfterMark(t *testing.T) {
	key := recoverykey.New()
	for _, left := range []string{"first", "\x00"} {
		b := newBench(t)
		vote := filepath.Join(b.state, "vote")
		b.must(errors.Join(os.WriteFile(vote, []byte("first"), 0o600),
			b.build(t.Context(), b.state, []recoverykey.Key{key}), b.markLocked(),
			os.WriteFile(vote, []byte(left), 0o600)))
		b.wantUnlocked(key, "first")
	}
}

func (b *bench) wantUnlocked(key recoverykey.Key, vote string) {
	b.t.Helper()
	for _, err := range []error{cluster.Vacant(b.state), b.do(Encrypt, recoverykey.New())} {
		if !errors.Is(err, cluster.ErrLocked) {
			b.t.Fatal("a locked node is not refused:", err)
		}
	}
	if err := b.do(Unlock, recoverykey.New()); !errors.Is(err, errWrongKey) {
		b.t.Fatal(err)
	}
	b.must(b.do(Unlock, key))
	_, _, err := cluster.Peek(b.state)
	got, _ := os.ReadFile(filepath.Join(b.state, "vote"))
	keys, _ := readRing(b.state)
	plain, _ := os.ReadDir(b.at("beneath"))
	if err != nil || string(got) != vote || !slices.Contains(keys, key) || len(plain) != 1 {
		b.t.Fatalf("%v; the vote is %q, the keys %v, and the plain files %v", err, got, keys, plain)
	}
}

func advert() string {
	return `{"payload":"` + base64.RawURLEncoding.EncodeToString([]byte(`{"keys":[{"alg":"ECMR","x":"1"}]}`)) + `"}`
}

// TestKeepsWhatWorks: requests in a wrong order, and a binding that fails its test, leave the node unlockable.
func TestKeepsWhatWorks(t *testing.T) {
	b, old, next := newBench(t), recoverykey.New(), recoverykey.New()
	server := httptest.NewServer(nil)
	defer server.Close()
	bind := func(key recoverykey.Key) error {
		return b.bind(t.Context(), key, catalog.Policy{Need: 1, Servers: []catalog.Unlocker{
			{URLs: []string{server.URL}, Key: catalog.ServerKey{Advert: advert()}}}})
	}
	expect := func(isRefused bool, err error) {
		t.Helper()
		if b.before = nil; (err != nil) != isRefused {
			t.Fatal(err)
		}
		b.must(b.do(Unlock))
		b.unmount()
	}
	expect(false, errors.Join(bind(old), b.do(Encrypt, old)))
	expect(true, bind(next))
	expect(true, b.do(DropSlots, next, old))
	expect(false, b.do(AddSlot, next, old))
	b.calls, b.before = 0, func(string) error { return map[int]error{3: errors.New("no server unseals it")}[b.calls] }
	expect(true, bind(next))
	expect(true, b.do(DropSlots, next, old))
	expect(false, bind(next))
	b.before = func(string) error { return errors.New("clevis was removed") }
	expect(true, bind(next))
	_, err := (&Machine{root: b.root, state: b.at("second"), run: b.run}).Do(t.Context(),
		Request{Op: Bind, Keys: []recoverykey.Key{recoverykey.New()}})
	expect(true, err)
	expect(false, b.do(DropSlots, next, old, next))
	expect(true, b.do(Unlock, old))
}

// TestHangingProgram: a program that waits without end, as clevis does for a server that hangs, ends with its children.
func TestHangingProgram(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error)
	go func() {
		_, err := runProgram(ctx, nil, "sh", "-c", `sleep 3600 >"$0" & wait`, pipe)
		ended <- err
	}()
	held, err := os.Open(pipe)
	if err != nil {
		t.Fatal(err)
	}
	defer held.Close()
	cancel()
	if _, err := io.ReadAll(held); err != nil || !errors.Is(<-ended, context.Canceled) {
		t.Error(err)
	}
}

// TestBadRequests: root runs no program for them.
func TestBadRequests(t *testing.T) {
	b, keys := newBench(t), []recoverykey.Key{recoverykey.New()}
	for _, r := range []Request{
		{Op: "erase"}, {Op: Encrypt}, {Op: Encrypt, Keys: []recoverykey.Key{"short"}},
		{Op: MakeKey, Policy: catalog.Policy{Round: "../round"}},
		{Op: Close, Path: stateMapping},
		{Op: Format, Keys: keys, Path: filepath.Join(b.state, identityName)},
		{Op: DropSlots, Keys: keys, Path: b.state},
		{Op: Bind, Keys: keys, Policy: catalog.Policy{Servers: []catalog.Unlocker{
			{URLs: []string{"--help"}, Key: catalog.ServerKey{Advert: advert()}}}}},
	} {
		if _, err := b.Do(t.Context(), r); err == nil || b.calls > 0 {
			t.Errorf("%+v: %v", r, err)
		}
	}
}

// FuzzAdvert: whatever is accepted can be given to clevis.
func FuzzAdvert(f *testing.F) {
	f.Add([]byte(advert()))
	f.Fuzz(func(t *testing.T, b []byte) {
		key, err := ParseAdvert(b)
		if err == nil && pins(catalog.Policy{Servers: []catalog.Unlocker{{URLs: []string{""}, Key: key}}}) == "" {
			t.Error("there is no configuration")
		}
	})
}
