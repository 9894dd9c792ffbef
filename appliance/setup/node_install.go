package setup

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/setup/bootstrap"
	"github.com/pmsapp/pmsapp/appliance/setup/check"
	"github.com/pmsapp/pmsapp/appliance/storage/diskencryption"
	"github.com/pmsapp/pmsapp/appliance/storage/joined"
	"github.com/pmsapp/pmsapp/cluster"
	faults "github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ownfile"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// stagingDir is the directory, in the state directory, in which the node's identity is made. After the identity has
// moved to its place, the empty directory stays until the node's service has been started. The unit
// pmsapp-setup.service looks for it, to start a node that the set-up could not start.
const stagingDir = "setup"

// identityName is the name of the file with a node's identity (docs/dev/FORMATS.md).
const identityName = "identity"

// stagedIdentity is a node identity in the staging directory, with the parameters that it was made for. The identity
// from a join is kept for the next attempt, because a join token works only once.
type stagedIdentity struct {
	cluster.JoinOptions
	name string
	made bootstrap.Made
}

// dir returns the directory that contains the staged identity. For an encrypted node that directory is in memory.
func (f stagedIdentity) dir(state string) string {
	if f.made.Pending != nil {
		return f.made.Pending.Dir
	}
	return filepath.Join(state, stagingDir)
}

// preparedNode is what finish needs to make the machine a node.
type preparedNode struct {
	Made
	wipe   []string       // the disks that finish erases
	create []newDevice    // the devices that finish makes
	join   joined.Request // the disks that finish joins
}

// prepare stages the node's identity, and writes the configuration file. That is all of the set-up except its last
// step, the method finish. Afterwards the machine still belongs to no cluster and no disk has been erased, so the user
// can begin again with another plan.
func (s *server) prepare(ctx context.Context, p Plan, c config.Config) (Made, error) {
	s.ready = nil
	if err := bootstrap.RefuseUnsafePools(ctx, c.Pools); err != nil {
		return Made{}, err
	}
	var create []newDevice
	if len(p.Create) > 0 {
		found, _ := s.host.Find(ctx) // after an error, only the spaces that were found can be used
		var wrong []check.Finding
		if create, wrong = newDevices(p.Create, c.Pools, found.Spaces); len(wrong) > 0 {
			return Made{}, api.Errorf(api.ErrConflict.In("pools"), wrong[0].Do, "pools: %s", wrong[0].Text)
		}
	}
	if err := s.stageIdentity(ctx, p, c); err != nil { // before any change, because the token may be refused
		return Made{}, err
	}
	if err := s.checkNotANode(); err != nil { // the join took a while, and the machine may be a node by now
		return Made{}, err
	}
	for _, path := range c.Pools {
		if its := clusterOf(path); its != "" && its != s.staged.made.Cluster && !slices.Contains(p.Wipe, path) {
			return Made{}, api.Errorf(api.ErrConflict.In("pools"),
				"leave it out; the pools of a cluster stay if the machine joins that one",
				"pools: %s is a pool of cluster %s, and this token of %s", path, its, s.staged.made.Cluster)
		}
	}

	var join joined.Request
	c.Pools, join = p.withOnePool(c.Pools)

	inside := c
	inside.State = s.staged.dir(c.State)
	if err := s.staged.made.InheritPools(inside); err != nil { // the pools may differ from those of the first attempt
		return Made{}, err
	}
	if p.Reinstalled {
		inheritLinks(&c, s.staged.made)
	}
	if p.Join != "" && !p.Witness && (p.Virtual == nil || p.Shares == nil) {
		if err := adoptClusterSettings(ctx, inside.State, p, &c); err != nil {
			return Made{}, err
		}
	}
	made := Made{Name: c.Name, Cluster: s.staged.made.Cluster, Node: s.staged.made.Node,
		Firewall: check.FirewallCommand(os.DirFS(s.host.Root), c),
		Network:  bootstrap.ExplainBlocked(s.staged.made.Blocked)}
	if !p.Reinstalled { // Otherwise the Proxmox cluster has its storage already.
		made.Proxmox = ProxmoxCommand(c, s.host.Root)
	}
	if s.staged.made.Pending != nil {
		made.Firewall = check.FirewallCommandWithKeyServer(os.DirFS(s.host.Root), c)
	}
	for _, pool := range s.staged.made.Former.Pools {
		if p.Reinstalled && (slices.Contains(s.staged.made.Lost, pool) || slices.Contains(p.Wipe, pool.Path)) {
			made.Lost = append(made.Lost, pool.Path)
		}
	}
	if file := s.staged.made.TokenFile; file != "" {
		token, err := ownfile.ReadFile(file)
		if err != nil {
			return Made{}, fmt.Errorf("reading the admin token: %w", err)
		}
		made.Token = strings.TrimSpace(string(token))
	}
	if err := saveConfig(s.file, c); err != nil { // this may fail, too, and no disk has been erased yet
		return Made{}, err
	}
	if print, err := bootstrap.PrepareCertificate(ctx, c, inside.State); err == nil {
		made.Fingerprint = print // otherwise the node makes a certificate when it starts
	}
	for _, path := range c.Pools {
		if _, isNew := p.Create[path]; isNew || path == join.Pool {
			continue
		}
		if err := replica.MakeDirectory(path); err != nil && !errors.Is(err, os.ErrExist) {
			return Made{}, fmt.Errorf("making a pool's directory: %w", err)
		}
	}
	s.ready = &preparedNode{made, p.Wipe, create, join}
	return made, nil
}

// stageIdentity creates the node's identity in the staging directory. If the plan has a join token, it joins the
// cluster that issued the token. Otherwise it creates the first node of a new cluster. If an earlier attempt has used
// the same token, its identity is reused.
func (s *server) stageIdentity(ctx context.Context, p Plan, c config.Config) error {
	want := stagedIdentity{name: c.Name,
		Token: strings.TrimSpace(p.Join), Witness: p.Witness,
		Reinstalled: p.Reinstalled}
	if had := s.staged; want.Token != "" && had.JoinOptions == want.JoinOptions && had.name == want.name {
		if had.made.Pending != nil {
			return cannotEncrypt(diskencryption.MayEncrypt(ctx, c.State, c.Pools))
		}
		return nil
	}
	s.staged.made.Pending.Discard()
	s.staged = stagedIdentity{}
	final := c
	c.State = filepath.Join(c.State, stagingDir)
	err := os.RemoveAll(c.State)
	if err != nil {
		return fmt.Errorf("removing what an interrupted attempt has left: %w", err)
	}
	switch {
	case want.Token != "":
		blocked := bootstrap.ProbeJoin(ctx, c, want.JoinOptions)

		if want.made, err = bootstrap.Join(ctx, c, want.JoinOptions); cluster.MustEncrypt(err) {
			_ = os.Remove(c.State) // Left behind, it would restart the set-up while the node is locked.
			want.made, err = bootstrap.JoinEncrypted(ctx, final, want.JoinOptions)
		}
		if err != nil {
			err = explainJoinError(err, c.Name)
		}

		want.made.Blocked = blocked
	case p.Encrypt != nil:
		want.made, err = p.initEncrypted(ctx, final)
	default:
		want.made, err = bootstrap.Init(ctx, c, nil, p.firstCommands(time.Now())...)
	}
	if err == nil {
		s.staged = want
	}
	return err
}

// explainJoinError says what to do about a join that failed. If the node's name is taken, the token stays valid.
func explainJoinError(err error, name string) error {
	if _, field := faults.Facts(err); field == "reinstalled" || field == "encrypt" {
		return api.Errorf(api.ErrConflict.In(field), "", "%v", err)
	}
	refused := api.Errorf(api.ErrConflict.In("join"),
		"create a new token in the web interface of a node of that cluster: Nodes and pools, Add a node",
		"the token: %v", err)
	if refused.Reason == api.ReasonNameTaken {
		return api.Errorf(api.ErrConflict.For(api.ReasonNameTaken).In("name"),
			"choose another name for this node, or choose that this machine is that node and was reinstalled; the "+
				"token is still valid",
			"a node named %s exists in that cluster", name)
	}
	return refused
}

// adoptClusterSettings copies two settings of the cluster into c, the configuration of a joining machine: the virtual
// address, and whether shares are served by NFS. A setting that the plan specifies is not copied. dir is the directory
// with the machine's identity.
func adoptClusterSettings(ctx context.Context, dir string, p Plan, c *config.Config) error {
	reported, known, err := queryClusterSettings(func(method string) iter.Seq[nodeResponse] {
		return cluster.QueryPeers(ctx, dir, cluster.Method[struct{}, nodeResponse](method), struct{}{})
	})
	if err != nil && p.Virtual == nil {
		return err
	}
	if known && p.Virtual == nil {
		own, err := ownAddresses()
		if err == nil {
			err = adoptVirtualAddress(c, reported.Portal, own)
		}
		if err != nil {
			return err
		}
	}
	if p.Shares != nil || !enableNFS(c, reported.Shares) {
		return nil
	}
	cannot := func(do string, why any) error {
		return api.Errorf(api.ErrConflict, do+`, and try again with the same token; by a call, "shares":false has it `+
			"do without", "the cluster serves shares by NFS, and this machine cannot: %v", why)
	}
	if err := c.Validate(); err != nil {
		return cannot("change the file", err)
	}
	seen := *c
	// Skip the API port, which the set-up itself uses, and the pools, which were checked before.
	seen.Address.API, seen.Pools = "127.0.0.1:0", []string{}
	found, err := checkConfig(ctx, seen)
	for _, f := range found {
		if f.About == "address.nfs" && f.Severity == check.Error {
			return cannot(f.Do, f.Text)
		}
		if f.About == "address.portmap" && f.Severity == check.Error {
			c.Address.Portmap = "" // this user may not use the port
		}
	}
	return err
}

// enableNFS makes a machine serve shares at the port that the cluster uses, unless the configuration has an address for
// them already. It reports whether it has changed c. If a node does not serve shares, clients cannot reach any share
// while that node leads.
func enableNFS(c *config.Config, port uint16) bool {
	if port == 0 || c.Address.NFS != "" {
		return false
	}
	host := hostOf(c.Address.Portal)
	if host == "" {
		host = "0.0.0.0"
	}
	c.Address.NFS = net.JoinHostPort(host, strconv.Itoa(int(port)))
	c.Address.Portmap = net.JoinHostPort(host, "111")
	return true
}

// nodeResponse is what a node of the cluster answers to a joining machine. The RPC "virtual" fills Portal and Shares,
// and the RPC "report" fills Electable.
type nodeResponse struct {
	Portal string `json:"Portal"` // the virtual address; empty: there is none
	// Shares is the port at which the cluster serves shares; 0: it serves none, or the node does not know the port.
	Shares    uint16 `json:"Shares"`
	Electable bool   `json:"Electable"` // the node can lead; a witness cannot
}

// queryClusterSettings finds out the virtual address of the cluster, and the port at which it serves shares. The
// function ask sends an RPC to all nodes, and returns their answers. The result known is false if no storage node has
// reported the virtual address. The address in this machine's configuration file is used then.
func queryClusterSettings(ask func(method string) iter.Seq[nodeResponse]) (reported nodeResponse, known bool,
	err error) {
	none, storage, others := 0, 0, 0
	for v := range ask("virtual") {
		reported.Shares = max(reported.Shares, v.Shares)
		if v.Portal != "" {
			reported.Portal = v.Portal
			return reported, true, nil
		}
		none++
	}
	for v := range ask("report") {
		if v.Electable {
			storage++
		} else {
			others++
		}
	}
	if storage == 0 {
		return nodeResponse{}, false, api.Errorf(api.ErrConflict,
			"try again with the same token: the storage nodes have to "+
				"run, and this machine to reach them", "no storage node of the cluster answers this machine")
	}
	// Witnesses always report that there is no virtual address. So its absence is certain only if more nodes report it
	// than there are witnesses.
	return reported, none > others, nil
}

// adoptVirtualAddress sets the cluster's virtual address in c, the configuration of a joining machine, because every
// node needs the same one. The parameter reported is that address, or empty if the cluster has no virtual address.
func adoptVirtualAddress(c *config.Config, reported string, own []Address) error {
	if reported == c.Virtual.Portal {
		return nil
	}
	if reported == "" { // the file may still have the address of an earlier attempt
		setVirtualAddress(c, "", own)
		return nil
	}
	a, err := netip.ParseAddrPort(reported)
	if err != nil {
		return fmt.Errorf("the cluster's virtual address: %w", err)
	}
	if a.Addr().IsLoopback() || !a.Addr().Is4() { // nodes do not add such an address to an interface
		c.Virtual.Portal, c.Virtual.Interface = reported, ""
		return nil
	}
	if wrong := setVirtualAddress(c, a.Addr().String(), own); len(wrong) > 0 {
		return api.Errorf(api.ErrConflict, "connect this machine to the hosts' network, and try again with the same "+
			`token; by a call, "virtual":"" has it do without`,
			"the cluster's virtual address: %s", wrong[0].Text)
	}
	c.Virtual.Portal = reported // the cluster's port, too
	return nil
}

// finish makes the new devices, erases the disks in Plan.Wipe, and moves the identity that the method prepare has
// staged into the state directory. From then on the machine is a node.
func (s *server) finish(ctx context.Context) error {
	cfg, _, err := loadConfig(s.file)
	if err != nil {
		return err
	}
	dir := s.staged.dir(cfg.State)
	if err := checkStagedIdentity(dir); err != nil {
		if _, gone := os.Stat(filepath.Join(dir, identityName)); errors.Is(gone, os.ErrNotExist) {
			s.staged, s.ready = stagedIdentity{}, nil
		}
		return err
	}
	if s.enable != nil { // first of all: if the power fails later on, the node starts with the machine
		if err := s.enable(ctx); err != nil {
			return err
		}
	}
	if err := s.ready.makeDevices(ctx, s.host); err != nil {
		return err
	}
	for _, path := range cfg.Pools {
		s.host.Activation().Arrange(ctx, path) // If that fails, the node warns.
	}
	if s.staged.made.Pending == nil {
		err = cluster.AdoptStateDir(dir, cfg.State)
	} else if err = os.MkdirAll(filepath.Join(dir, stagingDir), 0o700); err == nil { // startIfPending looks for this
		err = s.staged.made.Install(ctx, cfg.State)
	}
	switch {
	case errors.Is(err, cluster.ErrMember):
		return errAlreadyNode()
	case err != nil: // some of the files may have moved already
		s.staged, s.ready = stagedIdentity{}, nil
	}
	return err
}

// checkStagedIdentity returns an error if the staged identity is gone, or if the disk cannot be written. Hours may have
// passed since it was made, and no data must be erased for a machine that cannot become a node.
func checkStagedIdentity(dir string) error {
	if _, err := os.Stat(filepath.Join(dir, identityName)); err != nil {
		return fmt.Errorf("what was prepared cannot be used any more, set the machine up once more: %w", err)
	}
	try := filepath.Join(dir, "try")
	err := errors.Join(ownfile.ReplaceInOwnDir(try, nil), ownfile.Remove(try))
	if err != nil {
		return fmt.Errorf("the state directory cannot be written; fix that, and start the node again: %w", err)
	}
	return nil
}

// startIfPending calls the function start, which starts the node, if a set-up has made this node and has not started it
// yet, for instance because the set-up died in between.
func startIfPending(ctx context.Context, state string, start func(context.Context) error) error {
	dir := filepath.Join(state, stagingDir)
	left, err := os.ReadDir(dir)
	// If dir contains files, they are left from an unfinished set-up. The node was made by `pmsapp init` instead, so it
	// is not started here.
	if err == nil && len(left) == 0 && start != nil {
		if err := start(ctx); err != nil {
			return err
		}
	}
	_ = os.RemoveAll(dir) // the node needs nothing of what is left
	return nil
}
