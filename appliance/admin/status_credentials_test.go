package admin

import (
	"encoding/pem"
	"net/http/httptest"
	"reflect"
	"regexp"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// credentialFields says what becomes of each field of the catalog that has a certificate or an expiry date. The ends of
// other credentials, such as S3 keys and OAuth secrets, are known only to their servers. Their refusal raises the
// warning of the repository, receiver or connector.
var credentialFields = map[string]string{
	"APIToken.Expires":         "gatherCredentials lists tokens; a user whose session has ended logs in again",
	"WebCertificate.Chain":     "certificatesIn lists it",
	"RepositorySettings.CA":    "certificatesIn lists it",
	"Receiver.CA":              "certificatesIn lists it",
	"Heartbeat.CA":             "certificatesIn lists it",
	"BackupCopies.CA":          "certificatesIn lists it",
	"JoinToken.Expires":        "it is used once, by an admin who is told of its expiry",
	"RepositoryUpkeep.Expires": "it is no credential, and has the warning repository-expiry",
	"Keys.CA":                  "the cluster's own certificates are valid until 2120",
	"KeyChange.CA":             "the cluster's own certificates are valid until 2120",
}

var credentialName = regexp.MustCompile(`^(CA|Chain|Certificate|Expires)$`)

func findCredentialFields(of reflect.Type, seen map[reflect.Type]bool) (names []string) {
	if seen[of] {
		return nil
	}
	seen[of] = true

	switch of.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map:
		return findCredentialFields(of.Elem(), seen)
	case reflect.Struct:
		for field := range of.Fields() {
			if credentialName.MatchString(field.Name) {
				names = append(names, of.Name()+"."+field.Name)
			}

			names = append(names, findCredentialFields(field.Type, seen)...)
		}
	}

	return names
}

func TestEachCredentialHasAWarning(t *testing.T) {
	found := findCredentialFields(reflect.TypeFor[catalog.State](), map[reflect.Type]bool{})
	for _, name := range found {
		if credentialFields[name] == "" {
			t.Errorf("%s may expire: list it in gatherCredentials, or say in credentialFields why not", name)
		}
	}

	if len(found) != len(credentialFields) {
		t.Errorf("the catalog has the fields %q, want the %d of credentialFields", found, len(credentialFields))
	}
}

func TestAllCertificatesInTheCatalogAreListed(t *testing.T) {
	server := httptest.NewTLSServer(nil)
	server.Close()
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})

	repository := catalog.Repository{}
	repository.Name, repository.CA = "offsite", string(certificate)

	st := catalog.Empty()
	st.WebCertificate.Chain, st.Heartbeat.CA = string(certificate), string(certificate)
	st.Overrides.Backup = &catalog.BackupCopies{CA: string(certificate)}
	st.Receivers = map[string]catalog.Receiver{"ops": {CA: certificate}, "plain": {}}
	st.Repositories = map[ids.ID]catalog.Repository{ids.New(): repository}

	var got []warning.CredentialKind
	for _, c := range certificatesIn(st) {
		got = append(got, c.Kind)
	}

	want := []warning.CredentialKind{warning.WebCertificate, warning.HeartbeatCA, warning.CatalogCA,
		warning.ReceiverCA, warning.RepositoryCA}
	if !slices.Equal(got, want) {
		t.Errorf("got the credentials %q, want %q", got, want)
	}
}
