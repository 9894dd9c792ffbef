package cli

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"io"
	"math/big"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/storage/diskencryption"
	"github.com/pmsapp/pmsapp/internal/recoverykey"
	"github.com/pmsapp/pmsapp/internal/textfile/savedtest"
)

// recorder is an API that records the tokens and the bodies of all calls.
type recorder struct {
	mu  sync.Mutex
	got string
}

func (x *recorder) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	x.mu.Lock()
	defer x.mu.Unlock()
	x.got += `"` + strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ") + `" ` + string(body)
	io.WriteString(w, "{}")
}

// take returns what was recorded since the last call.
func (x *recorder) take() (got string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	got, x.got = x.got, ""
	return got
}

// otherFiles has the flags and arguments that name a file which TestGivenFiles does not write, each with the reason.
var otherFiles = map[string]string{
	"setup package":                 "a Debian package, which is no text",
	"config":                        "package config tests its forms",
	"join file":                     "TestGivenJoinToken",
	"backup browse passphrase-file": "TestGivenToBrowse",
	"backup browse key-file":        "TestGivenToBrowse",
	"backup browse ssh-key-file":    "TestGivenToBrowse",
	"backup browse ca":              "it is read by the same code as that of repository add",
	"init sheet":                    "it is read by the same code as that of encryption on",
	"encryption sheet sheet":        "it is read by the same code as that of encryption on",
	"unlock sheet":                  "it is read by the same code as that of encryption on",
	"pool inspect sheet":            "it is read by the same code as that of encryption on",
	"pool extract sheet":            "it is read by the same code as that of encryption on",
	"certificate upload file":       "it is sent as it is, and package webcert tests its forms",
	"certificate upload key":        "it is sent as it is, and package webcert tests its forms",
	"init restore":                  "a backup is no text",
	"volume import from":            "a disk image is no text",
	"volume create from":            "a disk image is no text",
	"pool inspect mapfile":          "ddrescue writes it",
	"pool extract mapfile":          "ddrescue writes it",
	"admin token out":               "the command writes it",
	"token add out":                 "the command writes it",
	"catalog backup file":           "the command writes it",
	"support file":                  "the command writes it",
	"setup issue":                   "the command writes it",
}

// encryptedFiles has a secret as the tools encrypt it with which people keep secrets in git.
var encryptedFiles = map[string]string{
	"Ansible's vault": "$ANSIBLE_VAULT;1.1;AES256\n" + strings.Repeat(strings.Repeat("3132", 20)+"\n", 4),
	"a slow pipe":     "$ANSIBLE_VAULT;1.1;AES256\n",
	"age":             "-----BEGIN AGE ENCRYPTED FILE-----\nQUJDQUJDQUJD\n-----END AGE ENCRYPTED FILE-----\n",
	"GnuPG":           "-----BEGIN PGP MESSAGE-----\n\nQUJDQUJDQUJD\n-----END PGP MESSAGE-----\n",
	"SOPS":            "{\n\t\"data\": \"ENC[AES256_GCM,data:QUJD]\",\n\t\"sops\": {}\n}\n",
}

// TestGivenFiles: each flag that names a file with a token, a secret or a certificate takes it in all forms in which
// people save it. A new flag for a file has to be added here, or to otherFiles.
func TestGivenFiles(t *testing.T) {
	var calls recorder
	flags, token := serveAPI(t, &calls)
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	self := &x509.Certificate{SerialNumber: big.NewInt(1)}
	der, err := x509.CreateCertificate(nil, self, self, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	ca := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	cas := savedtest.Files(ca)
	cas["DER"] = string(der)
	const secret, mail = "Sécret 12345678", "notify add ops smtp://mail.example --to a@example.com"
	const host = "host add h --iqn iqn.2026-01.test:h --chap-user u"
	secrets := savedtest.Files(secret + "\n")
	keys := savedtest.Files("id\n" + secret + "\n")
	const repository = "repository add r sftp://u@nas.example/b --fingerprint SHA256:x"
	const copies = "catalog copies set --url https://nas.example/"
	recovery := recoverykey.New()
	sheets := savedtest.Files(strings.Join(diskencryption.Sheet(recovery, []string{"a"}, nil).Lines, "\n"))
	given := map[string]struct {
		command, want string
		forms         map[string]string
	}{
		"token-file":                         {"status --token-file", token, savedtest.Files(token + "\n")},
		"lun export chap-secret-file":        {"lun export v --chap-user u --chap-secret-file", secret, secrets},
		"host add secrets-file":              {host + " --secrets-file", secret, secrets},
		"host set secrets-file":              {"host set h --chap-user u --secrets-file", secret, secrets},
		"user add password-file":             {"user add anna --role admin --password-file", secret, secrets},
		"user password password-file":        {"user password anna --password-file", secret, secrets},
		"second-factor enrol password-file":  {"second-factor enrol anna --password-file", secret, secrets},
		"second-factor remove password-file": {"second-factor remove anna --own --password-file", secret, secrets},
		"notify add secret-file":             {mail + " --secret-file", secret, secrets},
		"notify add refresh-token-file":      {mail + " --refresh-token-file", secret, secrets},
		"repository add key-file":            {"repository add r s3://s3.example/bucket --key-file", secret, keys},
		"repository set key-file":            {"repository set r --key-file", secret, keys},
		"repository add ssh-key-file":        {repository + " --ssh-key-file", secret, secrets},
		"repository set ssh-key-file":        {"repository set r --ssh-key-file", secret, secrets},
		"repository add ca":                  {repository + " --ca", ca, cas},
		"repository set ca":                  {"repository set r --ca", ca, cas},
		"repository add passphrase-file":     {repository + " --passphrase-file", secret, secrets},
		"repository set passphrase-file":     {"repository set r --passphrase-file", secret, secrets},
		"repository confirm passphrase-file": {"repository confirm r --passphrase-file", secret, secrets},
		"catalog confirm sheet":              {"catalog confirm --sheet", string(recovery), sheets},
		"encryption on sheet":                {"encryption on --sheet", string(recovery), sheets},
		"notify add ca":                      {mail + " --ca", ca, cas},
		"certificate upload password-file":   {"certificate upload secrets.go --password-file", secret, secrets},
		"catalog copies set ca":              {copies + " --ca", ca, cas},
		"ups set password-file":              {"ups set ups@nas.example --user a --password-file", secret, secrets},
		"catalog copies set password-file":   {copies + " --user a --password-file", secret, secrets},
		"heartbeat set ca":                   {"heartbeat set https://ping.example/x --ca", ca, cas},
	}
	for _, name := range fileFlags(t) {
		if _, ok := given[name]; !ok && otherFiles[name] == "" {
			t.Errorf("no test gives %q its file in the forms in which people save it", name)
		}
	}
	file := filepath.Join(t.TempDir(), "given")
	run := func(command, saved string) (sent, printed string) {
		if err := os.WriteFile(file, []byte(saved), 0o600); err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		Run(t.Context(), slices.Concat(flags, strings.Fields(command), []string{file}),
			Streams{In: strings.NewReader(""), Out: &out, Err: &out})
		return calls.take(), out.String()
	}

	for name, g := range given {
		want, _ := json.Marshal(g.want)
		for form, saved := range g.forms {
			if sent, printed := run(g.command, saved); !strings.Contains(sent, string(want)) {
				t.Errorf("%s, %s: the cluster has got %q, and the command says: %s", name, form, sent, printed)
			}
		}

		refused := map[string]string{"UTF-16 without a mark": g.forms["UTF-16"][2:]}
		if g.want == secret && !strings.HasSuffix(name, "ssh-key-file") { // A key for SSH is ASCII.
			refused["Windows-1252"] = strings.ReplaceAll(g.forms["plain"], "é", "\xe9")
		}
		for form, saved := range refused {
			sent, printed := run(g.command, saved)
			if strings.Contains(sent, "{") || !strings.Contains(printed, "UTF-8") {
				t.Errorf("%s, %s: sent %q and printed %q, want no body, and the encodings", name, form, sent, printed)
			}
		}
	}

	for name, g := range given {
		if g.want != secret || strings.HasSuffix(name, "ssh-key-file") { // A key for SSH has many lines.
			continue
		}

		for form, saved := range encryptedFiles {
			sent, printed := run(g.command, saved)
			if strings.Contains(sent, "{") || !strings.Contains(printed, "decrypt") {
				t.Errorf("%s, %s: sent %q and printed %q, want no body, and the advice", name, form, sent, printed)
			}
		}

		if sent, printed := run(g.command, g.forms["plain"]+"\n \t\r\n"); !strings.Contains(sent, secret) {
			t.Errorf("%s: sent %q and printed %q, want empty lines at the end to be ignored", name, sent, printed)
		}
	}

	for form, saved := range savedtest.Mangled(token + "\n") {
		if sent, printed := run("status --token-file", saved); sent != "" || !strings.Contains(printed, "text") {
			t.Errorf("a token, %s: sent %q and printed %q, want no call, and the cause", form, sent, printed)
		}
	}
}

// fileFlags returns all flags and arguments that name a file, each after the words of its command.
func fileFlags(t *testing.T) (all []string) {
	model, err := Model()
	if err != nil {
		t.Fatal(err)
	}
	for _, command := range append(model.Leaves(false), model.Node) {
		for _, v := range command.Values() {
			isFile := v.Name == "file" || v.Tag.PlaceHolder == "FILE"
			if v.Tag.Type == "existingfile" || v.Tag.Type == "path" && isFile || v.Tag.PlaceHolder == "FILE" {
				all = append(all, strings.TrimSpace(command.Path()+" "+v.Name))
			}
		}
	}
	if len(all) < 10 {
		t.Fatalf("only these flags name files: %q", all)
	}
	return all
}

// TestGivenJoinToken: a join token is taken in all its forms, from a file and from standard input.
func TestGivenJoinToken(t *testing.T) {
	token, file := "pmsapp-join."+strings.Repeat("aB3-_.", 25)+"x", filepath.Join(t.TempDir(), "token")
	for form, saved := range savedtest.Files(token + "\n") {
		if err := os.WriteFile(file, []byte(saved), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, cmd := range []joinCmd{{File: file}, {Token: "-"}} {
			got, err := cmd.token(&env{In: strings.NewReader(saved), Err: io.Discard})
			if got != token || err != nil {
				t.Errorf("%s, %+v: %q, %v", form, cmd, got, err)
			}
		}
	}
}
