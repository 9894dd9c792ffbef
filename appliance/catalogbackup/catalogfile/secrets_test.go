package catalogfile

import (
	"bytes"
	"compress/flate"
	"encoding/base64"
	"io"
	"reflect"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/recoverykey"
)

const guestPassword = "the-password-of-a-guest"

func packedSite() []byte {
	var out bytes.Buffer
	w, _ := flate.NewWriter(&out, flate.DefaultCompression)
	_, _ = io.WriteString(w, `{"volumes":[{"name":"erp"}],"guests":[{"config":"`+guestPassword+`"}]}`)
	_ = w.Close()

	return out.Bytes()
}

// stateWithAllSecrets has each secret that a restore keeps, with its path as its value.
func stateWithAllSecrets(key recoverykey.Key) *catalog.State {
	volume := func(name string) catalog.Volume {
		return catalog.Volume{ID: ids.NewVolume(), Name: name, InSync: []catalog.Place{{}},
			Guest: &catalog.Guest{Disks: []catalog.GuestDisk{{Volume: name}}}}
	}
	erp, deleted := volume("erp"), volume("deleted")

	s := stateWithSecrets().WithoutUnrestoredSecrets()
	s.Upgraded, s.Users, s.Overrides.Backup = catalog.Version, nil, nil
	s.Volumes[erp.ID], s.Trash = erp, map[ids.Volume]catalog.TrashedVolume{deleted.ID: {Volume: deleted}}
	s.Exports[erp.ID] = catalog.Export{Volume: erp.ID, CHAPUser: "erp"}
	s.Hosts = map[string]catalog.Host{"esx1": {Name: "esx1", CHAPUser: "esx1", MutualUser: "pms"}}
	s.Receivers = map[string]catalog.Receiver{"ops": {Name: "ops"}}
	s.Overrides.UPS = map[string]catalog.UPS{"node1": {User: "nut"}}
	s.LineageKeys = make([]catalog.SecretBytes, 2)

	s = s.ReplaceSecrets(func(path string, _ []byte) []byte { return []byte("secret of " + path) })
	s.Heartbeat, s.CatalogKey = catalog.Heartbeat{}, catalog.CatalogKey{Key: catalog.Secret(key)}

	site := catalog.SiteDigest(packedSite())
	s.Pairing.Sites = map[string]catalog.SecretBytes{site: packedSite()}
	s.Pairing.Points = []catalog.RecoveryPoint{{Site: site}}

	return s
}

func copyOf(t *testing.T, s *catalog.State) (file []byte, read *catalog.State) {
	t.Helper()

	file, err := Encode(s, nil)
	if err != nil {
		t.Fatal(err)
	}

	read, err = openBackup(file, nil)
	if err != nil {
		t.Fatal(err)
	}

	return file, read
}

func TestCopyHasNoSecretInClearAndItsKeyOpensAll(t *testing.T) {
	key := recoverykey.New()
	s := stateWithAllSecrets(key)
	want := s.Secrets()

	file, read := copyOf(t, s)
	for path, secret := range want {
		if bytes.Contains(file, secret) || bytes.Contains(file, base64.StdEncoding.AppendEncode(nil, secret)) {
			t.Errorf("expected %s not to be in the copy", path)
		}
	}

	if bytes.Contains(file, []byte("secret of")) {
		t.Error("expected no part of a secret in the copy")
	}

	if _, err := OpenSecrets(read, recoverykey.New()); err == nil || SecretsKey(read) != key.ID() {
		t.Errorf("expected only the key %s to open the secrets, got %v and the ID %s", key.ID(), err, SecretsKey(read))
	}

	opened, err := OpenSecrets(read, key)
	if err != nil {
		t.Fatal(err)
	}

	if !reflect.DeepEqual(opened.Secrets(), want) || !reflect.DeepEqual(s.Secrets(), want) {
		t.Errorf("expected the secrets %q in the copy and in the catalog, got %q", want, opened.Secrets())
	}
}

func TestWithoutTheKeyEachLoginIsClosedAndListed(t *testing.T) {
	for _, key := range []recoverykey.Key{recoverykey.New(), ""} {
		_, read := copyOf(t, stateWithAllSecrets(key))
		_, again := copyOf(t, stateWithAllSecrets(key))

		if dropped := CloseWithoutSecrets(read); dropped.Guests != 1 {
			t.Errorf("expected one guest to be dropped, got %+v", dropped)
		}
		CloseWithoutSecrets(again)

		want := []catalog.MissingSecret{
			{Kind: catalog.SecretOfExport, Name: "erp", User: "erp"},
			{Kind: catalog.SecretOfHost, Name: "esx1", User: "esx1"},
			{Kind: catalog.SecretOfTarget, Name: "esx1", User: "pms"},
			{Kind: catalog.SecretOfReceiver, Name: "ops"},
			{Kind: catalog.SecretOfUPS, Name: "node1", User: "nut"},
		}
		if got := read.MissingSecrets(); !slices.Equal(got, want) {
			t.Errorf("expected the missing secrets %v, got %v", want, got)
		}

		if bytes.Equal(read.Hosts["esx1"].CHAPSecret, again.Hosts["esx1"].CHAPSecret) {
			t.Error("expected a stand-in that nobody can derive from the copy")
		}
	}
}

func TestRecoveryPointsOutlastTheKeyWithoutTheirGuests(t *testing.T) {
	_, read := copyOf(t, stateWithAllSecrets(recoverykey.New()))
	CloseWithoutSecrets(read)

	name := read.Pairing.Points[0].Site
	site, err := io.ReadAll(flate.NewReader(bytes.NewReader(read.Pairing.Sites[name])))
	if err != nil || !bytes.Contains(site, []byte("erp")) || bytes.Contains(site, []byte(guestPassword)) {
		t.Errorf("expected the volume without the guest, got %s, %v", site, err)
	}

	if name == catalog.SiteDigest(packedSite()) {
		t.Error("expected another key than that of the whole site.json")
	}
}

func TestStateDirectoryKeepsEachKey(t *testing.T) {
	state, keys := t.TempDir(), []recoverykey.Key{recoverykey.New(), recoverykey.New()}
	for _, key := range keys {
		if err := KeepSheet(state, stateWithAllSecrets(key)); err != nil {
			t.Fatal(err)
		}
	}

	for _, key := range keys {
		if got, _ := KeyIn(state, key.ID()); got != key {
			t.Errorf("expected %s, got %s", key, got)
		}
	}

	if _, isThere := KeyIn(state, recoverykey.New().ID()); isThere {
		t.Error("expected no key with another ID")
	}
}
