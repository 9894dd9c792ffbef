package diskencryption

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/memcluster"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/storage/luks"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/recoverykey"
)

// world has real Managers and the real catalog, on models of machines. It checks the guarantees of DESIGN.md after each
// request to root.
type world struct {
	*memcluster.Cluster
	t        *testing.T
	machines []*machine
	sheets   []recoverykey.Key      // those that the owner has been told to keep
	age      map[recoverykey.ID]int // rises with each new sheet
	isManual bool                   // nobody renews states
	steps    int                    // counts the requests
	points   int                    // counts the calls of at
	at       func(m *machine) error // is called before and after each request
}

// machine has what is durable. Unlike luks.Machine, it deletes whatever it is told to.
type machine struct {
	*memcluster.Node
	w       *world
	manager *Manager
	crash   context.CancelFunc
	isOff   bool
	served  map[string]string            // the IDs of its server keys, by round
	slots   map[string][]recoverykey.Key // by the path of the header
	bound   luks.Request
	copied  string // the ID of the key with which the catalog was last copied

	madeWith recoverykey.Key // the key with which its state was made
	pool     Pool
	clients  []netip.Addr
	ownURL   string                    // leads to this machine
	sheetOf  map[string]recoverykey.ID // the recovery key in whose time a server key was made, by its ID

	notes      []luks.RestoredHeader
	beforeDrop func() error // is called before a note is dropped
}

func newWorld(t *testing.T, storage int) *world {
	w := &world{t: t, Cluster: memcluster.New(t, memcluster.Shape{Storage: storage, Witness: true}),
		sheets: []recoverykey.Key{recoverykey.New()}, age: map[recoverykey.ID]int{}}
	w.Do(catalog.SetDiskEncryption{Key: string(w.sheets[0].ID())})
	for _, n := range w.Nodes {
		m := &machine{Node: n, w: w, served: map[string]string{}, copied: w.State().DiskEncryption.Key,
			slots: map[string][]recoverykey.Key{"": {w.sheets[0]}, "/pool": {w.sheets[0]}}}
		m.madeWith, m.sheetOf = w.sheets[0], map[string]recoverykey.ID{}
		m.pool = Pool{Path: "/pool", Mapping: "m", Encrypted: true, MadeWith: m.madeWith.ID()}
		if pools := w.State().Nodes[n.Self()].Pools; len(pools) > 0 {
			m.pool.ID = pools[0].ID
		}
		m.start(w.sheets)
		w.machines = append(w.machines, m)
	}
	w.finish()
	return w
}

func (m *machine) start(keys []recoverykey.Key) {
	local := &Local{Root: m, Encrypted: true, MadeWith: m.madeWith.ID()}
	if err := local.Ring.Add(keys...); err != nil {
		m.w.t.Fatal(err)
	}
	m.manager = New(Config{Cluster: m.Node, Requests: m.Requests(), Local: local,
		IsCurrent:       func(context.Context) bool { return !m.Leader().IsZero() },
		Pools:           func() []Pool { return []Pool{m.pool} },
		Restart:         func() {},
		IsOnThisMachine: func(_ context.Context, url string) (bool, error) { return url == m.ownURL, nil },
		SourceFor:       func(context.Context, string) (netip.Addr, error) { return m.source(), nil },
		FetchKey: func(_ context.Context, url string) (catalog.ServerKey, error) {
			if !strings.HasPrefix(url, "http://") {
				return catalog.ServerKey{}, errors.New("that is no URL")
			}
			return catalog.ServerKey{ID: "tang"}, nil
		},
		RestoredHeaders: func() []luks.RestoredHeader { return slices.Clone(m.notes) },
		TryServer:       func(context.Context, string, catalog.ServerKey) error { return nil },
		Status:          otherSubjects{m: m},
		Backup:          otherSubjects{m: m}})
	m.HandleRPC(m.manager.registerRPC)
}

// otherSubjects has what these tests use of the other subjects.
type otherSubjects struct {
	StatusSource
	Backup
	m *machine
}

func (o otherSubjects) FreshFacts(context.Context) health.Facts { return o.m.w.facts() }

func (o otherSubjects) CopyCatalog(context.Context, time.Time) error {
	o.m.copied = o.m.State().DiskEncryption.Key
	return nil
}

// source is an address of the machine that the catalog does not have.
func (m *machine) source() netip.Addr {
	return netip.AddrFrom4([4]byte{198, 51, 100, byte(slices.Index(m.w.Nodes, m.Node))})
}

func (w *world) facts() health.Facts {
	f := health.Facts{State: w.State()}
	for _, m := range w.members() {
		f.Nodes = append(f.Nodes, health.Node{ID: m.Self(), Name: m.Name, State: health.Alive,
			Machine: &health.Machine{HasKeyServer: m.manager.HasKeyServer()}})
	}
	return f
}

// restart gives a node the keys that outlast its process.
func (m *machine) restart() {
	was := &m.manager.cfg.Local.Ring
	m.start(was.All())
	if key, has := was.Find(m.w.State().DiskEncryption.Key); has { // If all nodes lose it, the admin types it again.
		m.manager.cfg.Local.Ring.Offer(key)
	}
}

// renew simulates the restart in which a node re-encrypts its state, including Local.Open.
func (m *machine) renew(ctx context.Context) {
	defer func(at func(*machine) error) { m.w.at = at }(m.w.at)
	m.w.at = nil // The pass only repeats steps.
	m.w.Do(catalog.SetMaintenance{Node: m.Self(), On: true})
	_, _ = m.manager.handleConvert(ctx, nothing{}) // finish judges the result
	m.w.Do(catalog.SetMaintenance{Node: m.Self()})
	if local := m.manager.cfg.Local; local.ordered.Load() {
		m.madeWith = local.Ring.All()[0]
		m.slots[""] = []recoverykey.Key{m.madeWith}
		m.restart()
	}
}

// rekey stands for the leader's change of the cluster's keys.
func (w *world) rekey(ctx context.Context) {
	if len(w.State().NodesToConvert()) > 0 || w.machines[0].manager.convert(ctx) != nil ||
		w.State().Keys.Change == nil {
		return
	}
	since := w.State().Keys.Change.Since
	digest := sha256.Sum256(fmt.Append(nil, since))
	w.Do(catalog.OfferKeys{Since: since, CA: digest[:]})
	for _, m := range w.members() {
		w.Do(catalog.ConfirmKeys{Since: since, Node: m.Self(), Key: digest[:]})
	}
}

func (m *machine) Do(ctx context.Context, r luks.Request) (key catalog.ServerKey, err error) {
	if r.Op == luks.Probe || ctx.Err() != nil {
		return key, ctx.Err()
	}
	m.w.steps++
	if err := m.w.step(m); err != nil {
		return key, err
	}
	round, slots := r.Policy.Round, m.slots[r.Path]
	switch r.Op {
	case luks.MakeKey:
		m.served[round] = cmp.Or(m.served[round], fmt.Sprint(m.Name, "/", m.w.steps))
		key.ID = m.served[round]
		m.sheetOf[key.ID] = cmp.Or(m.sheetOf[key.ID], recoverykey.ID(m.w.State().DiskEncryption.Key))
	case luks.Allow:
		m.clients = r.Clients
	case luks.DropKeys:
		m.served = map[string]string{round: m.served[round]}
	case luks.AddSlot:
		if !slices.Contains(slots, r.Keys[0]) {
			m.slots[r.Path] = append(slots, r.Keys[0])
		}
	case luks.DropSlots:
		m.slots[r.Path] = slices.DeleteFunc(slots, func(k recoverykey.Key) bool { return k != r.Keys[0] })
	case luks.DropNote:
		if err := m.beforeDrop(); err != nil {
			return key, err
		}
		m.notes = slices.DeleteFunc(m.notes, func(x luks.RestoredHeader) bool { return x.Pool == r.Pool })
	case luks.Bind:
		if !slices.Contains(slots, r.Keys[0]) {
			return key, errors.New("the key does not open the state")
		}
		m.bound = r
	}
	m.w.check()
	return key, m.w.step(m)
}

func (w *world) step(m *machine) error {
	if w.at == nil || len(w.State().Keys.CA) > 0 { // The round after a rekey is like that after a removal.
		return nil
	}
	w.points++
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
	if len(w.State().NodesWithFormerKeys()) == 0 { // the owner is told that the change has ended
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
		for _, u := range m.bound.Policy.Servers {
			for _, peer := range w.machines {
				if made, is := peer.sheetOf[u.Key.ID]; is && w.age[made] < w.age[m.bound.Keys[0].ID()] {
					w.t.Errorf("an old copy of the system disk of %s opens the binding of %s", peer.Name, m.Name)
				}
			}
		}
	}
}

// run lets the nodes work for two minutes, or until all is done.
func (w *world) run() {
	for range 12 {
		before, steps := w.State(), w.steps
		for _, m := range w.members() {
			ctx, cancel := context.WithCancel(w.t.Context())
			if m.crash = cancel; !m.isOff {
				_ = m.manager.syncKeysIfDue(ctx) // finish judges the result
			}
			if synctest.Wait(); ctx.Err() != nil {
				m.restart()
			} else if st := w.State(); st.DiskEncryption.NodeStatus[m.Self()].Stale && len(st.UnboundNodes()) == 0 &&
				!m.isOff &&
				!w.isManual {
				m.renew(ctx)
			}
			cancel()
			w.check()
		}
		w.rekey(w.t.Context())
		if w.State() == before && w.steps == steps && w.machines[0].manager.Tasks(before) == nil {
			return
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
		} else if m.madeWith != w.sheets[0] {
			w.t.Errorf("a former key opens the state of %s", m.Name)
		}
	}
}

func (w *world) call(e api.EncryptDisks) error {
	_, err := w.machines[0].manager.EncryptDisks(w.t.Context(), "", e)
	return err
}

func (w *world) newSheet() {
	key := recoverykey.New()
	w.sheets, w.age[key.ID()] = append(w.sheets, key), len(w.age)+1
	if was := w.State(); mayChangeKey(was) != nil { // nobody has run cluster rekey, and the others ask for the key
		w.Do(catalog.SetDiskEncryption{Key: string(key.ID()), Was: was.DiskEncryption.Key})
		w.machines[0].manager.cfg.Local.Ring.Offer(key)
		return
	}
	if err := w.call(api.EncryptDisks{Key: string(key), ID: string(key.ID()),
		Replaces: w.State().DiskEncryption.Key}); err != nil {
		w.t.Error(err)
	}
}
