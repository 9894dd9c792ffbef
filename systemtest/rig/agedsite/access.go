package agedsite

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/replication/initiator"
)

const (
	revokedIQN    = "iqn.2026-01.test.pmsapp:sold" // It could use GuestVolume.
	revokedClient = "127.0.0.9"                    // It could mount Share.
)

func (s *Site) grantAccess() {
	s.Run("lun export %s --add-initiator %s", GuestVolume, revokedIQN)
	s.Run("share export %s --insecure --client %s", Share, revokedClient)

	s.revokedTokens = map[string]string{
		"the removed token":        s.AddToken("script"),
		"the replaced admin token": s.AdminToken(),
	}

	// A probe that cannot succeed would prove nothing later.
	for what, err := range s.probeAccess() {
		if err != nil {
			s.T.Fatalf("expected %s to work before it is revoked, got: %v", what, err)
		}
	}
}

func (s *Site) revokeAccess() {
	s.Run("lun export %s --change --initiator %s", GuestVolume, HostIQN)
	s.Run("lun unexport %s", TrashedVolume)
	s.Run("share unexport %s --client %s", Share, revokedClient)
	s.Run("token remove script")
	s.ReplaceAdminToken()
}

// AddToken makes a token for a program, and returns it.
func (s *Site) AddToken(name string) string {
	file := filepath.Join(s.T.TempDir(), "token")
	s.Run("token add %s --role operator --out %s", name, file)

	token, err := api.ReadToken(file)
	s.Must(err)

	return token
}

// AdminToken returns the admin token that node1 has.
func (s *Site) AdminToken() string {
	token, err := api.ReadToken(s.Cluster.TokenFile())
	s.Must(err)

	return token
}

// ReplaceAdminToken makes a new admin token. The console has to be node1.
func (s *Site) ReplaceAdminToken() {
	s.Run("admin token --new")

	admin := s.AdminToken()
	addresses := []string{s.Nodes[Node1].Config.Address.API}
	s.Cluster.Client().RenewBy(func() (*api.Client, error) { return api.NewClient(addresses, admin) })
}

// CheckRevoked waits until each revoked credential and export is refused, and ends the test if one works meanwhile. The
// running nodes must be able to elect a leader.
func (s *Site) CheckRevoked() {
	s.T.Helper()

	s.Retry("refusals of revoked access", func(context.Context) (undecided error) {
		for what, err := range s.probeAccess() {
			if err == nil {
				s.T.Fatalf("expected %s to be refused, but it works", what)
			}
			if !isRefusal(err) {
				undecided = fmt.Errorf("%s: %w", what, err)
			}
		}

		return undecided
	})
}

// ForgetRevokedTokens is for a cluster that has got another CA. Clients do not even send it tokens of the former one.
func (s *Site) ForgetRevokedTokens() { clear(s.revokedTokens) }

// isRefusal tells a refusal from a node that does not answer.
func isRefusal(err error) bool {
	refusals := []error{api.ErrToken, initiator.ErrLoginRefused, nfs3.ErrAccess}

	return slices.ContainsFunc(refusals, func(refusal error) bool { return errors.Is(err, refusal) })
}

// probeAccess tries all that revokeAccess revokes for good, and returns the outcomes by their descriptions.
func (s *Site) probeAccess() map[string]error {
	outcomes := map[string]error{}
	probe := func(what string, try func(context.Context) error) {
		ctx, cancel := context.WithTimeout(s.Ctx, 10*time.Second)
		defer cancel()

		outcomes[what] = try(ctx)
	}

	for _, i := range s.Running() {
		node := s.Nodes[i]
		for what, token := range s.revokedTokens {
			probe(what+" on "+node.Name, func(ctx context.Context) error { return s.TryToken(ctx, i, token) })
		}
	}

	probe("the login of the removed initiator", s.logInAsRevoked)
	probe("the mount by the removed client", s.mountAsRevoked)

	return outcomes
}

// TryToken asks a node for its own status, for which it needs no leader.
func (s *Site) TryToken(ctx context.Context, node int, token string) error {
	client := s.clientWith(s.Nodes[node].Config.Address.API, token)
	client.Retry = 0
	_, err := client.Status(ctx, true)

	return err
}

func (s *Site) logInAsRevoked(ctx context.Context) error {
	session, err := initiator.Dial(ctx, initiator.Config{Portal: s.Cluster.Virtual, Initiator: revokedIQN,
		Target: s.targets[GuestVolume].Target, Log: slog.New(slog.DiscardHandler)})
	if err == nil {
		session.Logout(ctx)
	}

	return err
}

func (s *Site) mountAsRevoked(ctx context.Context) error {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(revokedClient)}}
	settings := nfsclient.Dial(s.nfsAddress())
	settings.Dial = func(ctx context.Context) (net.Conn, error) {
		return dialer.DialContext(ctx, "tcp", s.nfsAddress())
	}

	nfs := nfsclient.New(settings)
	defer nfs.Close()

	_, _, err := nfs.Mount(ctx, "/"+Share)

	return err
}
