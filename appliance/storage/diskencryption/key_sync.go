package diskencryption

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/appliance/storage/luks"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/panicguard"
	"github.com/pmsapp/pmsapp/internal/recoverykey"
)

const (
	// peerKeysTimeout is how long a node waits for the other live nodes to report their new server keys, so that it has
	// to rebuild its clevis binding only once.
	peerKeysTimeout = 30 * time.Second
	// poolTimeout limits a request to the root helper that accesses the LUKS header of a pool, and rootTimeout limits
	// any other request.
	poolTimeout = 30 * time.Second
	rootTimeout = 5 * time.Minute
)

// keySync is one attempt to bring a node's keys in line with the catalog state st. It first adds keys. It deletes
// former keys only when st shows that no node needs them any more.
type keySync struct {
	*Manager
	st          *catalog.State
	self        catalog.Node
	policy      catalog.UnlockPolicy
	pools       []Pool
	keys        []recoverykey.Key      // the recovery keys; the present one comes first
	lock        catalog.NodeEncryption // what the node will report
	faultsFound []warning.LockFault
}

func (p *keySync) run(ctx context.Context) (isBound bool) {
	p.noteUnencryptedPools()
	if p.cfg.Local.isAlmostFull() {
		p.succeeds(warning.StateTight, "", p.callRoot(ctx, luks.Request{Op: luks.GrowState}))
	}
	p.allowClients(ctx)
	if !p.makeServerKey(ctx) || p.lock.Server != p.st.DiskEncryption.NodeStatus[p.self.ID].Server {
		return false // the other nodes wait for this node's new tang key, so report it at once
	}
	if !p.fetchRecoveryKeys(ctx) {
		return false
	}
	p.noteExposed()
	headers := p.addSlots(ctx)
	if p.awaitsPeers() {
		return false
	}
	p.lock.BoundPolicy = ""
	if isBound = p.requestOnce(ctx, warning.NotBound, p.policy.Digest(), luks.Request{Op: luks.Bind}); isBound {
		p.lock.BoundPolicy = p.policy.Digest()
	}
	if isBound && len(p.st.UnboundNodes()) == 0 {
		p.dropFormerKeys(ctx, headers)
	}
	p.testKeyServers(ctx)
	return isBound
}

// noteUnencryptedPools records which pools are unencrypted. For absent pools it keeps what was known.
func (p *keySync) noteUnencryptedPools() {
	was := p.lock
	p.lock.StateEncrypted, p.lock.UnencryptedPools = p.cfg.Local.Encrypted, nil
	for _, known := range p.self.Pools {
		isUnencrypted := !p.lock.StateEncrypted || slices.Contains(was.UnencryptedPools, known.ID)
		if i := slices.IndexFunc(p.pools, func(x Pool) bool { return x.ID == known.ID }); i >= 0 {
			isUnencrypted = !p.pools[i].Encrypted
		}
		if isUnencrypted {
			p.lock.UnencryptedPools = append(p.lock.UnencryptedPools, known.ID)
		}
	}
}

func (p *keySync) makeServerKey(ctx context.Context) bool {
	if !p.requestOnce(ctx, warning.NotBound, p.policy.Round, luks.Request{Op: luks.MakeKey}) {
		return false
	}
	if p.lock.Round = p.policy.Round; p.lock.Server.ID != p.cache.server.ID { // each signature of a key differs
		p.lock.Server = p.cache.server
	}
	return true
}

// fetchRecoveryKeys gets the recovery key from other nodes if this one lacks it.
func (p *keySync) fetchRecoveryKeys(ctx context.Context) bool {
	ring := &p.cfg.Local.Ring
	if _, has := ring.Find(p.st.DiskEncryption.Key); !has {
		responses, _ := callAll(ctx, p.cfg.Cluster, p.liveNodes(), callGetKeys, p.self, p.handleGetKeys)
		for _, g := range responses {
			// skip a node whose present key differs: its key may be newer
			if len(g.Keys) > 0 && string(g.Keys[0].ID()) == p.st.DiskEncryption.Key {
				ring.Offer(g.Keys[0])
				p.succeeds(warning.NotBound, "", ring.Add(g.Keys[1:]...))
			}
		}
	}
	key, has := ring.Find(p.st.DiskEncryption.Key)
	if !has {
		p.faultsFound = append(p.faultsFound, warning.LockFault{Problem: warning.KeyLacking})
		return false
	}
	local := p.cfg.Local
	err := ring.Prefer(key, local.MadeWith == key.ID())
	if p.keys = ring.All(); !p.succeeds(warning.NotBound, "", err) {
		return false
	}
	return !local.isStale(key) || p.requestOnce(ctx, warning.NotBound, p.st.DiskEncryption.Key,
		luks.Request{Op: luks.HoldKey})
}

// noteExposed records whether the state directory, and which pools, may still be decrypted with a former recovery key.
// The header of an absent pool cannot be read, so the pool counts as exposed if it was exposed before, or if the
// recovery key has changed.
func (p *keySync) noteExposed() {
	was, key := p.lock, p.keys[0]
	p.lock.Stale, p.lock.Leaked, p.lock.Exposed = p.cfg.Local.isStale(key), p.cfg.Local.hasLeaked(key), nil
	for _, known := range p.self.Pools {
		isExposed := slices.Contains(was.Exposed, known.ID) ||
			was.RemainingKey != "" && was.RemainingKey != p.st.DiskEncryption.Key &&
				!slices.Contains(was.UnencryptedPools, known.ID)
		if i := slices.IndexFunc(p.pools, func(x Pool) bool { return x.ID == known.ID }); i >= 0 {
			isExposed = p.pools[i].Mapping != "" && p.cfg.Local.mayHaveFormerKey(p.pools[i].MadeWith, key)
		}
		if isExposed {
			p.lock.Exposed = append(p.lock.Exposed, known.ID)
		}
	}
}

// addSlots adds a key slot for the recovery key to each LUKS header, and returns the headers that the key then opens.
// The zero Pool stands for the state directory.
func (p *keySync) addSlots(ctx context.Context) (good []Pool) {
	all := slices.DeleteFunc(slices.Clone(p.pools), func(x Pool) bool { return x.Mapping == "" })
	if p.cfg.Local.Encrypted {
		all = slices.Insert(all, 0, Pool{})
	}
	for _, x := range all {
		if x.Path != "" && !slices.Contains(p.cache.used, x.ID) {
			p.cache.used = append(p.cache.used, x.ID)
		}
		if p.requestOnce(ctx, warning.NotBound, p.policy.Round+x.Mapping,
			luks.Request{Op: luks.AddSlot, Path: x.Path, Pool: x.ID}) {
			good = append(good, x)
		}
	}
	return good
}

// awaitsPeers reports whether the node must wait for the server keys of other nodes before it rebuilds its clevis
// binding. It is also true if the cluster has other nodes but the policy names no key server yet, so that a working
// binding is not replaced by an empty one.
func (p *keySync) awaitsPeers() bool {
	isLate := func(n catalog.Node) bool { return p.st.DiskEncryption.NodeStatus[n.ID].Round != p.policy.Round }
	return len(p.policy.Servers) == 0 && len(p.st.PresentNodes()) > 1 || !p.st.MayBind(p.policy) ||
		time.Since(p.cache.roundSince) < peerKeysTimeout && slices.ContainsFunc(p.liveNodes(), isLate)
}

func (p *keySync) dropFormerKeys(ctx context.Context, headers []Pool) {
	p.requestOnce(ctx, warning.FormerKeyLeft, p.policy.Round, luks.Request{Op: luks.DropKeys})
	if len(p.keys) > 1 {
		if p.lock.RemainingKey != p.st.DiskEncryption.Key &&
			!p.succeeds(warning.FormerKeyLeft, "", p.cfg.Backup.CopyCatalog(ctx, p.cache.roundSince)) {
			return
		}
		for _, x := range headers {
			if !p.requestOnce(ctx, warning.FormerKeyLeft, p.policy.Round+x.Mapping,
				luks.Request{Op: luks.DropSlots, Path: x.Path, Pool: x.ID}) && x.Path == "" {
				return // Whatever key unlocks the state has to open the pools, too.
			}
		}
	}
	p.pruneHeaderBackups(ctx)
	if !slices.ContainsFunc(p.faultsFound, func(x warning.LockFault) bool { return x.Problem != warning.StateTight }) {
		p.lock.CleanedRound, p.lock.RemainingKey = p.policy.Round, p.st.DiskEncryption.Key
	}
}

// pruneHeaderBackups removes the key slots of former recovery keys from the backups of LUKS headers. It is repeated
// when a pool comes or goes, because a pool that was absent still has such slots.
//
// It also erases the header backups of removed pools, but only of pools that this process has had open. Any other pool
// may be missing from a restored catalog merely because its header is damaged, and then the backup is needed.
func (p *keySync) pruneHeaderBackups(ctx context.Context) {
	var open, givenUp []ids.Pool
	for _, x := range p.pools { // the catalog may not have a new pool yet
		open = append(open, x.ID)
	}
	for _, id := range p.cache.used {
		if _, isKnown := p.self.PoolWithID(id); !isKnown && !slices.Contains(open, id) {
			givenUp = append(givenUp, id)
		}
	}
	p.requestOnce(ctx, warning.FormerKeyLeft, fmt.Sprint(p.policy.Round, open, givenUp),
		luks.Request{Op: luks.PruneBackups, Pools: givenUp})
}

// testKeyServers tests every key server at each of its URLs. Testing the clevis binding is not enough, because that
// test stops as soon as enough servers have answered.
func (p *keySync) testKeyServers(ctx context.Context) {
	failed := make([][]error, len(p.policy.Servers))
	var all panicguard.Group
	for i, u := range p.policy.Servers {
		if p.cache.done["try "+u.Name] != p.policy.Digest() {
			failed[i] = make([]error, len(u.URLs))
		}
		for j := range failed[i] {
			all.Go(func() { failed[i][j] = p.cfg.TryServer(ctx, u.URLs[j], u.Key) })
		}
	}
	all.Wait()
	for i, u := range p.policy.Servers {
		problem := warning.ServerFails
		if slices.Contains(failed[i], nil) {
			problem = warning.ServerLink
		}
		if p.succeeds(problem, u.Name, cmp.Or(failed[i]...)) {
			p.cache.done["try "+u.Name] = p.policy.Digest()
		}
	}
}

// requestOnce sends a request to the root helper, and reports whether it has succeeded. The parameter purpose
// summarizes the request's inputs. The request is skipped if the last one with the same operation and path had the same
// purpose, and succeeded.
func (p *keySync) requestOnce(ctx context.Context, problem warning.LockProblem, purpose string, r luks.Request) bool {
	step := string(r.Op) + " " + r.Path
	if p.cache.done[step] != purpose {
		delete(p.cache.done, step)
		if !p.succeeds(problem, r.Path, p.callRoot(ctx, r)) {
			return false
		}
		p.cache.done[step] = purpose
	}
	return true
}

// callRoot sends a request to the root helper, with a timeout, so that it does not wait for a disk that hangs.
func (p *keySync) callRoot(ctx context.Context, r luks.Request) error {
	limit := rootTimeout
	if r.Keys, r.Policy = p.keys, p.policy; r.Path != "" {
		limit = poolTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	type answer struct {
		key catalog.ServerKey
		err error
	}
	a, err := panicguard.RunDetached(ctx, func() (a answer) {
		a.key, a.err = p.cfg.Local.Root.Do(ctx, r)
		return a
	})
	if r.Op == luks.MakeKey {
		p.cache.server = a.key
	}
	return cmp.Or(err, a.err)
}

func (p *keySync) succeeds(problem warning.LockProblem, about string, err error) bool {
	if errors.Is(err, luks.ErrHeader) {
		problem = warning.HeaderFails
	}
	if err != nil {
		p.faultsFound = append(p.faultsFound, warning.LockFault{Problem: problem, About: about, Summary: err.Error()})
	}
	return err == nil
}

func (p *keySync) reportToLeader(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	switch set := (catalog.SetNodeEncryption{Node: p.self.ID, Lock: p.lock}); {
	case reflect.DeepEqual(p.lock, p.st.DiskEncryption.NodeStatus[p.self.ID]):
	case p.cfg.Cluster.IsLeader():
		_, err = p.handleReport(ctx, set)
	default:
		_, err = cluster.CallLeader(ctx, p.cfg.Cluster, callReport, set)
	}
	return err
}
