package setup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/setup/check"
	"github.com/pmsapp/pmsapp/appliance/setup/lvm"
	"github.com/pmsapp/pmsapp/appliance/web"
	"github.com/pmsapp/pmsapp/cluster"
)

const (
	// maxBody is the largest body of a call, in bytes.
	maxBody = 64 << 10
	// callMemory estimates the memory of a call, which may examine all disks of the machine.
	callMemory = 2 << 20
)

// Made describes the node that the set-up has made.
type Made struct {
	Name    string `json:"name"`
	Cluster string `json:"cluster"`
	Node    string `json:"node"`
	Token   string `json:"token,omitempty"` // the admin token of a new cluster
	// Fingerprint is the SHA-256 of the certificate that browsers get from the node, in the form in which they show
	// it. It is empty if the certificate will be made only when the node starts.
	Fingerprint string `json:"fingerprint,omitempty"`
	// Proxmox is the command that adds the cluster as a storage, if the machine is a Proxmox host (ProxmoxCommand).
	// A reinstalled machine gets none.
	Proxmox string `json:"proxmox,omitempty"`
	// Firewall is the command that adds the rules which the firewall of Proxmox lacks for the node's ports. It is set
	// even if the firewall is off.
	Firewall string `json:"firewall,omitempty"`
	// Network says which ports this machine and the nodes cannot reach at each other, and what to do.
	Network string `json:"network_warning,omitempty"`
	// Lost has the paths of the pools that a machine had before it was reinstalled, and does not have now.
	Lost []string `json:"lost_pools,omitempty"`
}

// Start is the body of the second call of a set-up with Plan.Hold, which makes the machine a node.
type Start struct {
	Cluster string `json:"cluster"` // Made.Cluster from the answer to the first call
}

// server answers the HTTP calls of the set-up. Each call needs the claim code as its bearer token.
type server struct {
	file    string // the node's configuration
	host    lvm.Machine
	claim   *claimCode
	service string // the systemd service that will run the node; empty: this process will
	enable  func(context.Context) error
	// probeVirtual returns vip.ErrTaken if another host uses the virtual address of a configuration.
	probeVirtual func(context.Context, config.Config) error
	done         chan struct{} // closed when the machine is a node

	mu     sync.Mutex // one set-up at a time; guards what follows
	ended  bool       // done is closed
	staged stagedIdentity
	ready  *preparedNode // what finish needs; nil: nothing is prepared
}

// handler returns the handler of all calls. It refuses calls without the claim code.
func (s *server) handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /v1/login", func(w http.ResponseWriter, _ *http.Request) {
		respond(w, api.Caller{Name: "the claim code"}, nil)
	})
	mux.HandleFunc("GET /v1/setup", func(w http.ResponseWriter, r *http.Request) {
		cfg, _, err := loadConfig(s.file)
		if err != nil {
			api.Refuse(w, err)
			return
		}
		m, err := describeMachine(r.Context(), cfg, s.host)
		m.Service = s.service
		respond(w, m, err)
	})
	mux.HandleFunc("POST /v1/setup/check", func(w http.ResponseWriter, r *http.Request) {
		_, _, found, err := s.readPlan(w, r)
		respond(w, struct {
			Findings []check.Finding `json:"findings"`
		}{append([]check.Finding{}, found...)}, err)
	})
	mux.HandleFunc("POST /v1/setup/sheet", s.offerRecoverySheet)
	mux.HandleFunc("POST /v1/setup", s.exclusively(s.setUp))
	mux.HandleFunc("POST /v1/setup/start", s.exclusively(s.start))
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		api.Refuse(w, api.Errorf(api.ErrNotFound, "set it up first", "this machine is no node yet"))
	})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		given, _ := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
		if err := s.claim.check(given, r.RemoteAddr, time.Now()); err != nil {
			api.Refuse(w, err)
			return
		}

		_, release, err := api.ReserveMemory(r.Context(), callMemory)
		if err != nil {
			api.Refuse(w, err)
			return
		}
		defer release()

		mux.ServeHTTP(w, r)
	})
}

// respond sends v as JSON or, if err is not nil, the error.
func respond(w http.ResponseWriter, v any, err error) {
	if err != nil {
		api.Refuse(w, err)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(http.StatusOK)
	_ = json.NewEncoder(w).Encode(v) // if this fails, the caller has gone
}

// readPlan decodes the Plan in the body of a request, and checks it. It returns the plan, the resulting configuration,
// and the errors and warnings that the check has found.
func (s *server) readPlan(w http.ResponseWriter, r *http.Request) (p Plan, c config.Config, _ []check.Finding,
	err error) {
	d := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxBody))
	d.DisallowUnknownFields()
	if err := d.Decode(&p); err != nil && !errors.Is(err, io.EOF) {
		return p, c, nil, api.Errorf(api.ErrInvalid, "/usr/share/doc/pmsapp/REST.md has the bodies", "%v", err)
	}
	if err := s.makeStateDir(); err != nil {
		return p, c, nil, err
	}
	c, found, err := s.check(r.Context(), p)
	return p, c, found, err
}

func (s *server) makeStateDir() error {
	file, _, err := loadConfig(s.file)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(file.State, 0o700); err != nil {
		return fmt.Errorf("making the state directory: %w", err)
	}
	return nil
}

// check returns the configuration that results from a plan, and the findings about it, errors first. It changes
// nothing.
func (s *server) check(ctx context.Context, p Plan) (config.Config, []check.Finding, error) {
	file, _, err := loadConfig(s.file)
	if err != nil {
		return file, nil, err
	}

	if !fileExists("/", file.State) { // The plan is checked again when the directory has been made.
		p.Accept = append(p.Accept, "state")
	}

	c, found, err := checkPlan(ctx, p, file, s.host)
	if err == nil && p.Join == "" { // an existing cluster uses its virtual address itself
		found = append(s.checkVirtualIsFree(ctx, c), found...)
	}
	return c, found, err
}

// Refusal returns the error for findings that prevent a set-up, or nil.
func Refusal(found []check.Finding) error {
	if len(found) == 0 || found[0].Severity != check.Error {
		return nil
	}

	return api.Errorf(api.ErrConflict, found[0].Do, "%s: %s", found[0].About, found[0].Text)
}

// checkVirtualIsFree returns a finding if another machine uses the virtual address that a new cluster is to have. Hosts
// would connect to that machine.
func (s *server) checkVirtualIsFree(ctx context.Context, c config.Config) []check.Finding {
	if c.Virtual.Portal == "" || c.Virtual.Interface == "" {
		return nil
	}
	err := s.probeVirtual(ctx, c)
	if err == nil {
		return nil
	}
	return []check.Finding{errorFinding("virtual.portal",
		"choose an address that no machine uses and no DHCP server gives "+
			"out",
		"%s is in use: %v", hostOf(c.Virtual.Portal), err)}
}

// exclusively wraps a call that changes the machine. It refuses the call while another one is under way, and if the
// machine is a node already.
func (s *server) exclusively(do http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if !s.mu.TryLock() {
			api.Refuse(w, api.Errorf(api.ErrConflict, "wait for its end", "somebody sets this machine up right now"))
			return
		}
		defer s.mu.Unlock()
		err := s.checkNotANode()
		if s.ended {
			err = errAlreadyNode()
		}
		if err != nil {
			api.Refuse(w, err)
			return
		}
		do(w, r)
	}
}

// setUp answers POST /v1/setup. It prepares a node according to the posted Plan. Unless Plan.Hold is set, it also makes
// the machine that node.
func (s *server) setUp(w http.ResponseWriter, r *http.Request) {
	p, c, found, err := s.readPlan(w, r)
	err = cmp.Or(err, Refusal(found))
	ctx := context.WithoutCancel(r.Context()) // the work goes on even if the caller disconnects
	if err == nil {
		ctx, err = api.WithAcceptance(ctx, r.Header.Get(api.AcceptHeader))
	}
	var made Made
	if err == nil {
		made, err = s.prepare(ctx, p, c)
	}
	if err != nil || p.Hold {
		respond(w, made, err)
		return
	}
	s.becomeNode(w, r)
}

// start is the second call of a set-up with Plan.Hold. It makes the machine the prepared node. The request must name
// the prepared cluster (Start.Cluster), which shows that the caller has received the answer with the admin token.
func (s *server) start(w http.ResponseWriter, r *http.Request) {
	var in Start
	err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxBody)).Decode(&in)
	if err != nil && !errors.Is(err, io.EOF) {
		api.Refuse(w, api.Errorf(api.ErrInvalid, "/usr/share/doc/pmsapp/REST.md has the bodies", "%v", err))
		return
	}
	if s.ready == nil || s.ready.Cluster != in.Cluster {
		api.Refuse(w, api.Errorf(api.ErrConflict, "set it up once more",
			"this machine was not prepared for cluster %q, or for another one since", in.Cluster))
		return
	}
	s.becomeNode(w, r)
}

// becomeNode makes the machine the node that was prepared, answers the call, and ends the set-up.
func (s *server) becomeNode(w http.ResponseWriter, r *http.Request) {
	if err := s.finish(context.WithoutCancel(r.Context())); err != nil {
		api.Refuse(w, err)
		return
	}
	if _, err := r.Cookie(web.Cookie); err == nil && s.ready.Token != "" {
		web.SetLoginCookie(w, s.ready.Token) // the browser is logged in when it comes to the node's page
	}
	respond(w, s.ready.Made, nil)
	s.end()
}

func errAlreadyNode() error {
	return api.Errorf(api.ErrConflict, "", "this machine is a node, and starts")
}

// end ends the set-up. The caller holds s.mu.
func (s *server) end() {
	s.ended = true
	close(s.done)
}

// checkNotANode returns nil if the machine belongs to no cluster. While the page is open, `pmsapp init` or
// `pmsapp join` may make it a node; the set-up must not change that node. A damaged identity is an error as well, so it
// is not replaced.
func (s *server) checkNotANode() error {
	cfg, _, err := loadConfig(s.file)
	if err != nil {
		return err
	}
	switch _, _, err := cluster.PeekIdentity(cfg.State); {
	case errors.Is(err, cluster.ErrNoCluster):
		return nil
	case err != nil:
		return err
	}
	return errAlreadyNode()
}

// endIfNode ends the set-up if the machine has become a node by other means, because the node needs the port.
func (s *server) endIfNode() {
	if err := s.checkNotANode(); !errors.Is(err, api.ErrConflict) || !s.mu.TryLock() {
		return // the machine is no node, or a call is making it one right now
	}
	defer s.mu.Unlock()
	if !s.ended {
		s.end()
	}
}
