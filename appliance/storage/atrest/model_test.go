package atrest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/memcluster"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/storage/vault"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/recoverykey"
)

// world has real Managers and the real catalog, on models of machines. It checks the promises of DESIGN.md after each
// request to root.
type world struct {
	*memcluster.Cluster
	t        *testing.T
	machines []*machine
	sheets   []recoverykey.Key // those that the owner has been told to keep
	steps    int
	at       func(m *machine) error // is called before and after each request
}

// machine has what is durable. Unlike vault.Machine, it deletes whatever it is told to.
type machine struct {
	*memcluster.Node
	w       *world
	manager *Manager
	crash   context.CancelFunc
	isOff   bool
	served  map[string]string            // the IDs of its server keys, by round
	slots   map[string][]recoverykey.Key // by the path of the header
	bound   vault.Request
	copied  string // the ID of the key with which the catalog was last copied

	notes      []vault.Restored
	beforeDrop func() error // is called before a note is dropped
}

func newWorld(t *testing.T, storage int) *world {
	w := &world{t: t, Cluster: memcluster.New(t, memcluster.Shape{Storage: storage, Witness: true}),
		sheets: []recoverykey.Key{recoverykey.New()}}
	w.Do(catalog.SetAtRest{Key: string(w.sheets[0].ID())})
	for _, n := range w.Nodes {
		m := &machine{Node: n, w: w, served: map[string]string{}, copied: w.State().AtRest.Key,
			slots: map[string][]recoverykey.Key{"": {w.sheets[0]}, "/pool": {w.sheets[0]}}}
		m.start(w.sheets)
		n.Handle(Questions(func(context.Context) (*Manager, error) { return m.manager, nil }))
		w.machines = append(w.machines, m)
	}
	w.finish()
	return w
}

func (m *machine) start(keys []recoverykey.Key) {
	local := &Local{Root: m, Encrypted: true}
	if err := local.Ring.Add(keys...); err != nil {
		m.w.t.Fatal(err)
	}
	m.manager = New(Config{Cluster: m.Node, Requests: m.Requests(), Local: local,
		IsCurrent: func(context.Context) bool { return !m.Leader().IsZero() },
		Pools:     func() []Pool { return []Pool{{Path: "/pool", Mapping: "m", Encrypted: true}} },
		Facts:     func(context.Context) health.Facts { return health.Facts{State: m.State()} },
		Notes:     func() []vault.Restored { return slices.Clone(m.notes) },
		TryServer: func(context.Context, string, catalog.ServerKey) error { return nil },
		CopyCatalog: func(context.Context, time.Time) error {
			m.copied = m.State().AtRest.Key
			return nil
		}})
}

func (m *machine) Do(ctx context.Context, r vault.Request) (key catalog.ServerKey, err error) {
	if r.Op == vault.Probe || ctx.Err() != nil {
		return key, ctx.Err()
	}
	if err := m.w.step(m); err != nil {
		return key, err
	}
	round, slots := r.Policy.Round, m.slots[r.Path]
	switch r.Op {
	case vault.MakeKey:
		m.served[round] = cmp.Or(m.served[round], fmt.Sprint(m.Name, "/", m.w.steps))
		key.ID = m.served[round]
	case vault.DropKeys:
		m.served = map[string]string{round: m.served[round]}
	case vault.AddSlot:
		if !slices.Contains(slots, r.Keys[0]) {
			m.slots[r.Path] = append(slots, r.Keys[0])
		}
	case vault.DropSlots:
		m.slots[r.Path] = slices.DeleteFunc(slots, func(k recoverykey.Key) bool { return k != r.Keys[0] })
	case vault.DropNote:
		if err := m.beforeDrop(); err != nil {
			return key, err
		}
		m.notes = slices.DeleteFunc(m.notes, func(x vault.Restored) bool { return x.Pool == r.Pool })
	case vault.Bind:
		if !slices.Contains(slots, r.Keys[0]) {
			return key, errors.New("the key does not open the state")
		}
		m.bound = r
	}
	m.w.check()
	return key, m.w.step(m)
}

func (w *world) step(m *machine) error {
	if w.steps++; w.at == nil {
		return nil
	}
	return w.at(m)
}

func (w *world) members() []*machine {
	return slices.DeleteFunc(slices.Clone(w.machines), func(m *machine) bool {
		_, is := w.State().Nodes[m.Self()]
		return !is
	})
}

// answers counts the servers of a machine's binding that still have their key.
func (w *world) answers(m *machine) (n int) {
	for _, u := range m.bound.Policy.Servers {
		for _, peer := range w.machines {
			if peer != m && slices.Contains(slices.Collect(maps.Values(peer.served)), u.Key.ID) {
				n++
			}
		}
	}
	return n
}

func (w *world) check() {
	if len(w.State().WithFormerKeys()) == 0 { // the owner is told that the change has ended
		w.sheets = w.sheets[len(w.sheets)-1:]
	}
	isKept := func(k recoverykey.Key) bool { return slices.Contains(w.sheets, k) }
	for _, m := range w.members() {
		if !slices.ContainsFunc(m.slots[""], isKept) || !slices.ContainsFunc(m.slots["/pool"], isKept) {
			w.t.Errorf("no sheet opens a header of %s", m.Name)
		}
		if !slices.ContainsFunc(w.sheets, func(k recoverykey.Key) bool { return string(k.ID()) == m.copied }) {
			w.t.Errorf("no sheet opens the catalog's copy of %s", m.Name)
		}
		if b := m.bound; b.Op != "" &&
			(!slices.Contains(m.slots[""], b.Keys[0]) || w.answers(m) < len(b.Policy.Servers)) {
			w.t.Errorf("some majority cannot unlock %s", m.Name)
		}
	}
}

// run lets the nodes work for more than a minute.
func (w *world) run() {
	for range 7 {
		for _, m := range w.members() {
			ctx, cancel := context.WithCancel(w.t.Context())
			if m.crash = cancel; !m.isOff {
				_ = m.manager.follow(ctx) // finish judges the result
			}
			if synctest.Wait(); ctx.Err() != nil {
				m.start(m.manager.cfg.Local.Ring.All())
			}
			cancel()
			w.check()
		}
		time.Sleep(retryAfter)
	}
}

// finish runs, and checks that nothing is left of former keys.
func (w *world) finish() {
	w.t.Helper()
	w.run()
	if left := w.machines[0].manager.Tasks(w.State()); left != nil {
		w.t.Errorf("the work has not ended: %+v", left)
	}
	for _, m := range w.machines {
		if !slices.Contains(w.members(), m) {
			if w.answers(m) > 0 {
				w.t.Errorf("%s was removed, and still gets answers", m.Name)
			}
		} else if len(m.served) != 1 || !slices.Equal(m.slots[""], w.sheets) ||
			!slices.Equal(m.slots["/pool"], w.sheets) {
			w.t.Errorf("%s has the server keys %v, and the slots %v", m.Name, m.served, m.slots)
		}
	}
}

func (w *world) call(e api.EncryptDisks) error {
	_, err := w.machines[0].manager.EncryptDisks(w.t.Context(), "", e)
	return err
}

func (w *world) newSheet() {
	key := recoverykey.New()
	w.sheets = append(w.sheets, key)
	if was := w.State(); mayChange(was) != nil { // the model has no cluster rekey, and the others ask for the key
		w.Do(catalog.SetAtRest{Key: string(key.ID()), Was: was.AtRest.Key})
		_ = w.machines[0].manager.cfg.Local.Ring.Add(key)
		return
	}
	if err := w.call(api.EncryptDisks{Key: string(key), ID: string(key.ID()),
		Replaces: w.State().AtRest.Key}); err != nil {
		w.t.Error(err)
	}
}
