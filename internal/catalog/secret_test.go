package catalog

import (
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// mayBeSecret matches the names of texts that sound like a secret. All fields with bytes are suspected.
var mayBeSecret = regexp.MustCompile(`(?i)secret|pass|key|token|url|credential|config|refresh|seed|code|auth|hook`)

// noSecrets has the suspected fields that need not be a Secret, by the reason.
var noSecrets = map[string]string{
	"a digest of something random": `State.Admin APIToken.Digest JoinToken.Digest Invitation.Digest Invitation.Token
		SiteSwitch.Token Maker.Digest SecondFactor.RecoveryCodes DiskEncryption.ExposedSecrets`,
	"a public key or a certificate, or its digest": `Keys.CA KeyChange.CA KeyChange.Nodes NodeKey.Digest TokenUse.Key
		Receiver.CA`,
	"a name, an id or a public address": `Maker.Token State.AdminTokenNodes DiskEncryption.Key KeyServer.URL
		NodeEncryption.RemainingKey Receiver.TokenURL GuestDisk.Key Tunable.Key TaskRecord.Key`,
	"data that has no secret": `AuditBlock.Data AccessBaseline.Own AccessBaseline.Peer StagedTree.Parts
		UsedLUNs.Bits`,
	"it is sealed": `SealedSecrets.Data`,
}

// suspectedFields returns the fields below a type that may hold a secret, and are not of its type.
func suspectedFields(t reflect.Type, seen map[reflect.Type]bool) (names []string) {
	t = elementOf(t)
	if t.Kind() != reflect.Struct || seen[t] || !strings.Contains(t.PkgPath(), "pmsapp") {
		return nil
	}

	seen[t] = true

	for field := range t.Fields() {
		if field.Tag.Get("json") == "-" {
			continue
		}

		element := elementOf(field.Type)
		isText := element.Kind() == reflect.String && mayBeSecret.MatchString(field.Name)

		if !isSecretType(element) && (isText || element.Kind() == reflect.Slice) {
			names = append(names, t.Name()+"."+field.Name)
		}

		names = append(names, suspectedFields(element, seen)...)
	}

	return names
}

// elementOf looks through pointers, maps and lists, except for lists of bytes.
func elementOf(t reflect.Type) reflect.Type {
	isList := t.Kind() == reflect.Slice && t.Elem().Kind() != reflect.Uint8
	if isList || t.Kind() == reflect.Pointer || t.Kind() == reflect.Map {
		return elementOf(t.Elem())
	}

	return t
}

func TestEachSecretHasTheTypeSecret(t *testing.T) {
	var known []string
	for _, names := range noSecrets {
		known = append(known, strings.Fields(names)...)
	}

	suspected := suspectedFields(reflect.TypeFor[State](), map[reflect.Type]bool{})
	for _, name := range suspected {
		if !slices.Contains(known, name) {
			t.Errorf("expected %s to be a Secret, or noSecrets to say why it is none", name)
		}
	}

	for _, name := range known {
		if !slices.Contains(suspected, name) {
			t.Errorf("expected %s in noSecrets to be a suspected field", name)
		}
	}
}

func TestReplaceSecretsLeavesTheStateAsItIs(t *testing.T) {
	s := Empty()
	s.Hosts = map[string]Host{"esx1": {Name: "esx1", CHAPSecret: []byte("chap")}}
	s.Pairing.Primary = &PrimarySite{Peer: PeerSite{Token: "token"}}
	s.LineageKeys = []SecretBytes{[]byte("key")}

	without := s.ReplaceSecrets(func(string, []byte) []byte { return nil })
	if got := without.Secrets(); len(got) > 0 || without.Hosts["esx1"].Name != "esx1" {
		t.Errorf("expected the host and no secrets, got %+v and %q", without.Hosts, got)
	}

	// Copies of the catalog store these paths.
	want := map[string][]byte{`/Hosts/"esx1"/CHAPSecret`: []byte("chap"), "/Pairing/Primary/Peer/Token": []byte("token"),
		"/LineageKeys/0": []byte("key")}
	if got := s.Secrets(); !reflect.DeepEqual(got, want) {
		t.Errorf("expected the secrets %q, got %q", want, got)
	}
}

func TestCatalogKeyStaysConfirmedUntilItChanges(t *testing.T) {
	m := newMachineWithMakers(t)

	m.do(SetCatalogKey{Key: CatalogKey{Key: "one"}})
	m.fails(ErrCatalogKeyChanged, SetCatalogKey{Key: CatalogKey{Key: "rival"}})
	m.do(SetCatalogKey{Former: "one", Key: CatalogKey{Key: "one", Confirmed: true}})
	m.do(SetCatalogKey{Former: "one", Key: CatalogKey{Key: "one", Needed: true}})

	if m.s.CatalogKey != (CatalogKey{"one", true, true}) {
		t.Errorf("expected the first key, confirmed and needed, got %+v", m.s.CatalogKey)
	}

	m.do(SetCatalogKey{Former: "one", Key: CatalogKey{Key: "two"}})

	if m.s.CatalogKey != (CatalogKey{"two", false, true}) {
		t.Errorf("expected the second key, needed but not confirmed, got %+v", m.s.CatalogKey)
	}

	if m.s.ForBackupRun().CatalogKey.Key != "" {
		t.Error("expected a backup run not to have the key")
	}
}
