package vault

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/exclusive"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/recoverykey"
)

// Op says what a Request asks for. Each can be repeated, also after a crash at any point.
type Op string

// These are all that a daemon can ask of root. The comments name the fields of Request that count.
const (
	Probe     Op = "probe"      // fails unless the machine has all that encryption needs
	MakeKey   Op = "make-key"   // gives the key server a key for Policy.Round, starts it, and answers with that key
	DropKeys  Op = "drop-keys"  // deletes the key server's keys of all other rounds than Policy.Round
	Bind      Op = "bind"       // seals the first of Keys by Policy, tests that, and replaces the binding
	Encrypt   Op = "encrypt"    // moves the state of a stopped node into LUKS, with Keys
	Unlock    Op = "unlock"     // mounts the state, with the first of Keys or else with the binding
	GrowState Op = "grow-state" // enlarges the state if it is nearly full
	Format    Op = "format"     // makes the blank device Path a pool of Cluster, with the first of Keys
	Open      Op = "open"       // maps the pool at Path with one of Keys, and lets the mapping grow with its disk
	Close     Op = "close"      // ends the mapping with the name Path, unless it is in use
	AddSlot   Op = "add-slot"   // lets the first of Keys open the pool at Path or, without Path, the state
	DropSlots Op = "drop-slots" // lets none of the other Keys open it
)

// Request is a request to root.
type Request struct {
	Op      Op
	Keys    []recoverykey.Key
	Path    string
	Cluster ids.Cluster
	Policy  catalog.Policy
	State   string // the state directory of the sender, if that is another process
}

// Root carries out requests. Only MakeKey has an answer. Do is safe for concurrent use.
type Root interface {
	Do(context.Context, Request) (catalog.ServerKey, error)
}

// Machine implements Root in a process of root that sees the machine's own mounts.
type Machine struct {
	state string // the state directory
	root  string // "/", except in tests
	run   runner
	// slow counts the attempts to unlock that took too long. Each doubles the time of the next one.
	slow atomic.Int32
}

// These places are the same on all machines, because the units name them.
const (
	home    = "/var/lib/pmsapp-unlock" // has the binding, and the keys of the key server
	scratch = "/run/pmsapp-unlock"     // is in memory, and only for root
)

// NewMachine returns the Machine whose node has this state directory.
func NewMachine(state string) *Machine {
	return &Machine{state: filepath.Clean(state), root: "/", run: runProgram}
}

func (m *Machine) at(path ...string) string { return filepath.Join(m.root, filepath.Join(path...)) }

// Do implements Root.
func (m *Machine) Do(ctx context.Context, r Request) (key catalog.ServerKey, err error) {
	if err := cmp.Or(r.check(), m.isOnlyNode(r)); err != nil {
		return key, err
	}
	if err := os.MkdirAll(m.at(scratch), 0o700); err != nil {
		return key, fmt.Errorf("only root can encrypt and unlock disks: %w", err)
	}
	switch r.Op {
	case Probe:
		err = m.probe(ctx)
	case MakeKey:
		key, err = m.makeKey(ctx, r.Policy.Round)
	case DropKeys:
		err = m.dropKeys(r.Policy.Round)
	case Bind:
		err = m.bind(ctx, r.Keys[0], r.Policy)
	case Encrypt:
		err = m.Adopt(ctx, m.state, r.Keys)
	case Unlock:
		err = m.unlock(ctx, r.Keys)
	case GrowState:
		err = m.growState(ctx)
	case Format:
		err = m.format(ctx, r.Path, r.Cluster, r.Keys[0])
	case Open:
		err = m.openPool(ctx, r.Path, r.Keys)
	case Close:
		err = m.close(ctx, r.Path)
	case AddSlot:
		err = m.addSlot(ctx, r.Path, r.Keys)
	case DropSlots:
		err = m.dropSlots(ctx, r.Path, r.Keys)
	default:
		err = fmt.Errorf("pmsapp-unlock does not know the request %.20q: restart pmsapp", r.Op)
	}
	return key, err
}

var (
	roundForm   = regexp.MustCompile(`^[0-9a-f]{16}$`)
	mappingForm = regexp.MustCompile(`^` + poolMapping + `[0-9A-Z]{8}$`)
)

// check refuses a request whose texts could be taken for something else by a program, or as a path.
func (r Request) check() error {
	is := func(ops ...Op) bool { return slices.Contains(ops, r.Op) }
	switch {
	case is(Bind, Encrypt, Format, Open, AddSlot, DropSlots) && len(r.Keys) == 0, slices.ContainsFunc(r.Keys, isNoKey):
		return errors.New("this node lacks the recovery key: pmsapp encryption status says what to do")
	case is(MakeKey, DropKeys) && !roundForm.MatchString(r.Policy.Round):
		return fmt.Errorf("%.40q is no round of keys", r.Policy.Round)
	case is(Close) && !mappingForm.MatchString(r.Path):
		return fmt.Errorf("%.40q is not the mapping of a pool", r.Path)
	}
	for _, u := range r.Policy.Servers {
		if _, err := exchangeKey(u.Key.Advert); err != nil {
			return err
		}
		for _, at := range u.URLs {
			if _, err := addressOf(at); err != nil {
				return err
			}
		}
	}
	return nil
}

// isOnlyNode refuses a second node on this machine, which would replace the binding and the server keys of the first.
func (m *Machine) isOnlyNode(r Request) error {
	first := m.state
	if b, err := m.readBinding(); err == nil && slices.Contains([]Op{Probe, MakeKey, DropKeys, Bind}, r.Op) &&
		exists(filepath.Join(b.State, identityName)) {
		first = b.State
	}
	if first != filepath.Clean(cmp.Or(r.State, m.state)) {
		return fmt.Errorf("only one node on a machine can be encrypted, and here that is the one in %s", first)
	}
	return nil
}

func isNoKey(k recoverykey.Key) bool {
	parsed, err := recoverykey.Parse(string(k))
	return err != nil || parsed != k
}

// turn waits until no other request, in any process, changes the state, its header or the binding.
func (m *Machine) turn(ctx context.Context) (*exclusive.Claim, error) {
	if err := os.MkdirAll(m.at(scratch), 0o700); err != nil {
		return nil, err
	}
	return awaitLock(ctx, m.at(scratch), exclusive.Lock)
}

func awaitLock(ctx context.Context, path string, lock func(*os.File) (*exclusive.Claim, error)) (c *exclusive.Claim,
	err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	for {
		if c, err = lock(f); err == nil {
			return c, nil
		}
		if !errors.Is(err, exclusive.ErrHeld) || !await.Sleep(ctx, 50*time.Millisecond) {
			f.Close()
			return nil, fmt.Errorf("%s: %w", path, err)
		}
	}
}
