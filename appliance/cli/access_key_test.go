package cli

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/textfile/savedtest"
)

// addWithKeyFile returns a function that runs `repository add` with a text as its key file, in which $ID and
// $SECRET stand for the parts of a key.
func addWithKeyFile(t *testing.T, id, secret string) func(text, form string) (sent, printed string) {
	var calls recorder
	flags, _ := serveAPI(t, &calls)
	file := filepath.Join(t.TempDir(), "key")
	args := slices.Concat(flags, strings.Fields("repository add r s3://s3.example/bucket --key-file"), []string{file})

	return func(text, form string) (string, string) {
		text = strings.NewReplacer("$ID", id, "$SECRET", secret).Replace(text)
		if err := os.WriteFile(file, []byte(savedtest.Files(text)[form]), 0o600); err != nil {
			t.Fatal(err)
		}

		var out strings.Builder
		Run(t.Context(), args, Streams{In: strings.NewReader(""), Out: io.Discard, Err: &out})

		return calls.take(), out.String()
	}
}

func TestKeyFilesOfAWSGiveTheSameKeyAsTwoLines(t *testing.T) {
	const id, secret = "tenant:EXAMPLE01==", "made/up+#secret="
	add := addWithKeyFile(t, id, secret)

	for _, text := range []string{
		"$ID\n$SECRET\n",
		"$ID \n\t$SECRET\n\n",
		"Access key ID,Secret access key\n$ID,$SECRET\n",
		"User Name,Access Key Id,Secret Access Key\nme,$ID,$SECRET\n",
		"User name,Password,Access key ID,Secret access key,Console login link\nme,,$ID,$SECRET,https://a.example\n",
		`{"AccessKey": {"UserName": "me",` + "\n" + `"AccessKeyId": "$ID", "SecretAccessKey": "$SECRET"}}`,
		`{"AccessKey": {"AccessKeyId": "$ID", "SecretAccessKey": "made\/up+#secret="}}`,
		"[default]\naws_access_key_id = $ID # office\naws_secret_access_key = $SECRET\nregion = r\n",
	} {
		for form := range savedtest.Files("") {
			if sent, printed := add(text, form); !strings.Contains(sent, `"`+id+`"`) ||
				!strings.Contains(sent, `"`+secret+`"`) {
				t.Errorf("%q, %s: sent %q and printed %q, want the key to be sent", text, form, sent, printed)
			}
		}
	}
}

func TestOtherKeyFilesAreRefusedBeforeAnyCall(t *testing.T) {
	const formats = "id in the first line and its secret in the second"
	add := addWithKeyFile(t, "EXAMPLE01", "made/up")

	for text, want := range map[string]string{
		"{\n" + `"keys": [{"access_key": "$ID", "secret_key": "made\/up"}]}`: formats,

		"AWSAccessKeyId=$ID\nAWSSecretKey=$SECRET":                   formats,
		"AccessKey ID,AccessKey Secret\n$ID,$SECRET\n":               formats,
		"Access key ID;Secret access key\n$ID;$SECRET\n":             formats,
		"export SCW_ACCESS_KEY=$ID\nexport SCW_SECRET_KEY=$SECRET\n": formats,
		"keyID: $ID\napplicationKey: $SECRET\n":                      formats,
		"backup-user\n$ID\n$SECRET\n":                                formats,
		"$ID\n\n$SECRET\n":                                           formats,
		"$ID $SECRET\n":                                              formats,
		"Access key ID,Secret access key\n$ID,$SECRET\nc,d\n":        "several access keys",
	} {
		if sent, printed := add(text, "CRLF"); sent != "" || !strings.Contains(printed, want) {
			t.Errorf("%q: sent %q and printed %q, want no call, and %q", text, sent, printed, want)
		}
	}
}
