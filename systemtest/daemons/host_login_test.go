package daemons

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

func TestHostsAndUsersChangeInPlace(t *testing.T) {
	t.Parallel()
	c := testsite.New(t, testsite.Options{Nodes: 1})

	t.Run("a host's secret and initiators", func(t *testing.T) { changeHostLogin(t, c) })
	t.Run("a user's role", func(t *testing.T) { changeRole(t, c) })
}

func changeHostLogin(t *testing.T, c *testsite.Site) {
	const kept, former, reinstalled = "iqn.2026-11.example:kept", "iqn.2026-11.example:old", "iqn.2026-11.example:new"
	const oldSecret, newSecret = "old-secret-1234", "new-secret-5678"

	ctx, client := t.Context(), c.Client()
	c.CreateVolume(api.NewVolume{Name: "vm", Size: 16 << 20, Replicas: 1})
	_, err := client.AddHost(ctx, api.NewHost{Name: "pve1", IQNs: []string{kept, former}, CHAPUser: "pve1",
		CHAPSecret: oldSecret})
	testsite.Must(t, err)
	lun, err := client.MapLUN(ctx, api.NewMap{Volume: "vm", Host: "pve1"})
	testsite.Must(t, err)

	dial := func(iqn, secret string) (*initiator.Session, error) {
		return initiator.Dial(ctx, initiator.Config{Portal: lun.HostPortals[0], Initiator: iqn, Target: lun.Target,
			Own: iscsi.Credentials{Name: "pve1", Secret: []byte(secret)}, Log: slog.New(slog.DiscardHandler)})
	}
	logIn := func(iqn, secret string) *path {
		t.Helper()
		var s *initiator.Session
		c.Retry("the login of "+iqn, func(context.Context) (err error) {
			s, err = dial(iqn, secret)
			return err
		})
		t.Cleanup(func() { s.Close(); <-s.Done() })

		p := &path{t: t, s: s, lun: initiator.LUN(int(lun.LUN))}
		p.unitAttentions()

		return p
	}
	checkReads := func(p *path, when string) {
		t.Helper()
		if read := p.run(512, 0x28, 0, 0, 0, 0, 0, 0, 0, 1, 0); read.Err != nil || read.Status != 0 {
			t.Errorf("%s: got %v and the status %x, want a read that succeeds", when, read.Err, read.Status)
		}
	}
	checkRefused := func(iqn, secret string, want iscsi.LoginStatus) {
		t.Helper()
		_, err := dial(iqn, secret)
		if refusal, ok := errors.AsType[*initiator.RefusedError](err); !ok || refusal.Status != want {
			t.Errorf("%s with %s: got %v, want %s", iqn, secret, err, want)
		}
	}
	stays, leaves := logIn(kept, oldSecret), logIn(former, oldSecret)

	_, err = client.SetHostLogin(ctx, "pve1", api.HostLogin{CHAPUser: "pve1", CHAPSecret: newSecret})
	testsite.Must(t, err)
	checkReads(leaves, "after a new secret")
	checkRefused(kept, oldSecret, iscsi.LoginAuthFailed)

	_, err = client.SetHostLogin(ctx, "pve1", api.HostLogin{IQNs: []string{kept, reinstalled}})
	testsite.Must(t, err)
	<-leaves.s.Done()
	checkReads(stays, "after another initiator was replaced")
	checkReads(logIn(reinstalled, newSecret), "with the new name and secret")
	checkRefused(former, newSecret, iscsi.LoginForbidden)
}

func changeRole(t *testing.T, c *testsite.Site) {
	const password = "correct horse 9"

	ctx, client := t.Context(), c.Client()
	_, err := client.AddUser(ctx, api.NewUser{Name: "anna", Role: "read-only", Password: password})
	testsite.Must(t, err)

	var session api.LoggedIn
	ask(t, c.Nodes[0], "POST", "/v1/login", "", api.Login{User: "anna", Password: password}, &session)
	anna := as(t, c.Nodes[0], session.Token)

	_, err = client.SetRole(ctx, "anna", api.NewRole{Role: "admin"})
	testsite.Must(t, err)
	_, err = anna.AddToken(ctx, api.NewAccess{Name: "annas", Role: "admin"})
	testsite.Must(t, err)

	if _, err = client.SetRole(ctx, "anna", api.NewRole{Role: "operator"}); !errors.Is(err, api.ErrConflict) {
		t.Errorf("got %v, want a refusal while her token is valid", err)
	}

	_, err = client.SetRole(ctx, "anna", api.NewRole{Role: "operator", KeepTokens: true})
	testsite.Must(t, err)
	if _, err = anna.Users(ctx); !errors.Is(err, api.ErrRole) {
		t.Errorf("got %v, want her session to have lost the rights of an admin", err)
	}
}
