package admin

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

const keptCHAPSecret = "chap-secret-1234"

func fileWithText(s *testsite.Site, text string) string {
	file := filepath.Join(s.T.TempDir(), "file")
	s.Must(os.WriteFile(file, []byte(text), 0o600))

	return file
}

func saveCatalogSheet(s *testsite.Site) string { return fileWithText(s, s.Insist("catalog sheet")) }

func expectTexts(s *testsite.Site, out string, texts ...string) {
	s.T.Helper()

	for _, text := range texts {
		if !strings.Contains(out, text) {
			s.T.Errorf("expected %q, got:\n%s", text, out)
		}
	}
}

func awaitAlert(s *testsite.Site, kind string, stands bool) {
	s.T.Helper()

	s.AwaitStatus("a change of the warning "+kind, func(status api.Status) bool {
		return status.Leader != "" && testsite.HasAlert(status, kind) == stands
	})
}

// copyWithSecrets gives a site a host and a receiver with secrets, and returns a backup of its catalog.
func copyWithSecrets(s *testsite.Site) string {
	s.Insist("host add esx1 --iqn iqn.1998-01.com.example:esx1 --chap-user esx1 --secrets-file",
		fileWithText(s, keptCHAPSecret))
	s.Insist("notify add chat https://127.0.0.1:1/services/chat-secret --type slack")

	backup := filepath.Join(s.T.TempDir(), "catalog")
	s.Insist("catalog backup", backup)

	return backup
}

func expectSecretsRestored(s *testsite.Site) {
	s.T.Helper()

	st, err := cluster.ReadOffline(s.Nodes[0].Config.State)
	s.Must(err)

	if got := string(st.Hosts["esx1"].CHAPSecret); got != keptCHAPSecret || len(st.MissingSecrets()) > 0 {
		s.T.Errorf("expected all secrets, got the CHAP secret %q, and lacked %v", got, st.MissingSecrets())
	}
}

func TestCatalogCopyHasNoSecretInClear(t *testing.T) {
	t.Parallel()

	s := testsite.New(t, testsite.Options{Nodes: 1})
	awaitAlert(s, "catalog-sheet", false)

	backup := copyWithSecrets(s)
	content, err := os.ReadFile(backup)
	s.Must(err)

	for _, secret := range []string{base64.StdEncoding.EncodeToString([]byte(keptCHAPSecret)), "chat-secret"} {
		if bytes.Contains(content, []byte(secret)) {
			t.Errorf("expected a copy without %s", secret)
		}
	}

	awaitAlert(s, "catalog-sheet", true)
	sheet := saveCatalogSheet(s)
	s.Run("catalog confirm --sheet", sheet)
	awaitAlert(s, "catalog-sheet", false)

	newer := fileWithText(s, s.Run("catalog sheet --new"))
	awaitAlert(s, "catalog-sheet", true)
	s.Refuses("from another sheet", "catalog confirm --sheet", sheet)

	state := s.Nodes[0].Config.State
	s.Must(s.Kill(0))
	s.Must(os.Rename(state, state+".old"))
	s.Run("init --restore", backup)
	expectSecretsRestored(s)

	s.Must(os.RemoveAll(state + ".old"))
	s.Must(s.LoseState(0))
	s.Refuses("use the one with the key ID", "init --restore", backup, "--sheet", newer)
	s.Must(s.Restore(s.Ctx, backup, "--sheet", sheet))
	s.Must(s.Kill(0))
	expectSecretsRestored(s)
}

func TestOfflineBackupNamesTheSheetThatOpensIt(t *testing.T) {
	t.Parallel()

	s := testsite.New(t, testsite.Options{Nodes: 1})
	backup := copyWithSecrets(s)
	s.Run("catalog sheet --new") // No backup has needed this key, so only the catalog has it.
	s.Must(s.Kill(0))

	out := s.At(testsite.OnNode(0)).Run("catalog backup --offline", backup)
	named := regexp.MustCompile(`/\S+/sheet-\S+\.txt`).FindString(out)
	if named == "" {
		t.Fatalf("expected the path of the sheet, got %s", out)
	}

	text, err := os.ReadFile(named)
	s.Must(err)
	s.Must(s.LoseState(0))

	s.Run("init --restore", backup, "--sheet", fileWithText(s, string(text)))
	expectSecretsRestored(s)
}

// logInToERP tries a login to the volume erp until it succeeds, or the time is up.
func logInToERP(s *testsite.Site, limit time.Duration, user, secret string) error {
	ctx, cancel := context.WithTimeout(s.Ctx, limit)
	defer cancel()

	cfg := initiator.DiskConfig{Portals: []string{s.Virtual}, Initiator: "iqn.2026-01.example:erp",
		Target: targets.TargetName("erp"), LUN: targets.DefaultLUN, Log: slog.New(slog.DiscardHandler)}
	cfg.Own.Name, cfg.Own.Secret = user, []byte(secret)

	disk, err := initiator.OpenDisk(ctx, cfg)
	if err == nil {
		disk.Close()
	}

	return err
}

func TestRestoreWithoutTheKeyKeepsLoginsClosed(t *testing.T) {
	t.Parallel()

	s := testsite.New(t, testsite.Options{Nodes: 2})
	s.CreateVolume(api.NewVolume{Name: "erp", Size: 8 << 20, Replicas: 2})
	s.Insist("lun export erp --initiator iqn.2026-01.example:erp --chap-user erp --chap-secret-file",
		fileWithText(s, keptCHAPSecret))
	backup := copyWithSecrets(s)

	s.Must(s.Kill(0))
	s.Must(s.LoseState(0))
	s.Refuses("still run: node2", "init --yes --former-cluster-off --restore", backup)

	s.Must(s.Kill(1))
	s.Refuses("--former-cluster-off", "init --yes --restore", backup)

	setHost, setExport := "host set esx1 --chap-user esx1", "lun export erp --change --chap-user erp"
	out := s.Run("init --former-cluster-off --restore", backup)
	expectTexts(s, out, setHost, setExport, "notify add chat URL --change")

	s.Must(s.LoseState(0))
	s.Must(s.Restore(s.Ctx, backup))
	awaitAlert(s, "secret-missing", true)

	secret := fileWithText(s, keptCHAPSecret)
	s.Insist("volume force erp --replica node1 --yes")
	s.AwaitStatus("erp to be served", func(status api.Status) bool {
		return status.Bound && len(status.Volumes) == 1 && status.Volumes[0].Served
	})

	for user, secret := range map[string]string{"": "", "erp": keptCHAPSecret} {
		if logInToERP(s, time.Second, user, secret) == nil {
			t.Errorf("expected the login as %q to be refused until the secret is set again", user)
		}
	}

	s.Insist(setHost+" --secrets-file", secret)
	s.Insist(setExport+" --yes --chap-secret-file", secret)
	s.Must(logInToERP(s, local.Timeout, "erp", keptCHAPSecret))

	s.Insist("notify add chat https://127.0.0.1:1/services/chat-secret --change --type slack --yes")
	awaitAlert(s, "secret-missing", false)
}

func TestRemovedAdminLeavesNoInvitationButHerPair(t *testing.T) {
	t.Parallel()

	office, hers := testsite.New(t, testsite.Options{Nodes: 1}), testsite.New(t, testsite.Options{Nodes: 1})
	office.CreateVolume(api.NewVolume{Name: "payroll", Size: 8 << 20, Replicas: 1})

	inviteAs := func(user string) string {
		const password = "correct horse 9"
		office.Insist("user add "+user+" --role admin --password-file", fileWithText(office, password))

		var session api.LoggedIn
		login := fmt.Sprintf(`{"user":%q,"password":%q}`, user, password)
		newREST(t, office, 0).must("POST", "/v1/login", api.NewRequest(), login, &session)

		client, err := api.NewClient([]string{office.Nodes[0].Config.Address.API}, session.Token)
		office.Must(err)
		defer client.Close()

		office.Succeeds(client.NewToken(office.Ctx, false))
		invitation, err := client.InviteStandby(office.Ctx, api.NewInvitation{})
		office.Must(err)

		return invitation.Token
	}
	pair := func(invitation string) error {
		cmd := hers.Command(hers.Ctx, "standby pair --yes")
		cmd.Stdin = strings.NewReader(invitation + "\n")

		return cmd.Run()
	}

	invitation := inviteAs("anna")
	office.Run("user remove anna")

	if pair(invitation) == nil {
		t.Error("expected the invitation to have ended with its maker")
	}

	tokens, err := office.Client().JoinTokens(office.Ctx)
	if err != nil || len(tokens) > 0 {
		t.Errorf("expected no join token, got %v, %v", tokens, err)
	}

	hers.Must(pair(inviteAs("ben")))
	expectTexts(office, office.Run("user remove ben"), "The standby pair with site")
	office.Refuses("is the standby already", "standby invite")
}

func TestRemovingTheNodeWithTheAdminTokenDemandsAChoice(t *testing.T) {
	t.Parallel()

	s := testsite.New(t, testsite.Options{Nodes: 3, Admin: testsite.OnNode(1)})
	s.CreateVolume(api.NewVolume{Name: "erp", Size: 8 << 20, Replicas: 2, Nodes: []string{"node2", "node3"}})
	s.AwaitHealthy()
	s.Insist("leader transfer node2")

	_, refusal := newREST(t, s, 1).call("DELETE", "/v1/nodes/node1", api.NewRequest(), "", nil)
	expectTexts(s, refusal, "has the admin token", "--keep-admin-token", "reduces-protection")
	s.Refuses("has the admin token", "node replace node1 node3 --yes")

	s.Must(s.Kill(0))
	s.Refuses("the admin token", "node remove node1 --yes")

	s.Insist("admin token --new")
	s.Insist("node remove node1 --yes")
}
