package hostscript

import (
	"bytes"
	"os/exec"
	"strings"
	"testing"
)

// otherText has files that contain more than a secret. The first line of most is known to everybody.
func otherText() []string {
	return []string{"$ANSIBLE_VAULT;1.1;AES256\n6162\n", "$ANSIBLE_VAULT;1.1;AES256", "-----BEGIN PGP MESSAGE-----\n",
		"age-encryption.org/v1\n", "Secret123456\nuser=anna\n", "\nSecret123456\n"}
}

func readPassword(t *testing.T, input string) (password, message string, err error) {
	var messages bytes.Buffer
	cmd := exec.CommandContext(t.Context(), program(t, "perl"), "parts/samba_password.pl")
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &messages
	out, err := cmd.Output()

	return string(out), messages.String(), err
}

func TestPasswordOfAPersonIsReadAsPmsappReadsASecret(t *testing.T) {
	for input, want := range map[string]struct {
		password string
		hasNote  bool
	}{
		"a \\ \"ä\" $x\n":                     {`a \ "ä" $x`, false},
		"voilà":                               {"voilà", false},
		"\ufeffsecret\r\n \r\n":               {"secret", false},
		"\xff\xfea\x00=\xd8\x00\xde\r\x00":    {"a😀", false},
		"\xfe\xff\x00a\x00\xe4\x00\n":         {"aä", false},
		"secret \n":                           {"secret", true},
		"\t\u200bsecret of anna\u00a0\r\n":    {"secret of anna", true},
		"not $ANSIBLE_VAULT;1.1;AES256\n\n\n": {"not $ANSIBLE_VAULT;1.1;AES256", false},
	} {
		got, message, err := readPassword(t, input)
		if err != nil || got != want.password || (message != "") != want.hasNote {
			t.Errorf("%q: got %q with the message %q and the error %v, want %+v", input, got, message, err, want)
		}
	}
}

func TestPasswordOfAPersonIsRefusedWithOtherTextOrEncodings(t *testing.T) {
	for _, input := range append(otherText(), "caf\xe9 au lait\n", "s\x00e\x00", "\xff\xfea", "\xff\xfe\x00\xd8") {
		got, message, err := readPassword(t, input)
		if err == nil || got != "" || !strings.HasPrefix(message, "Error: ") {
			t.Errorf("%q: expected a refusal, got %q with the message %q", input, got, message)
		}
	}
}

func TestScriptsRefuseACHAPSecretWithOtherText(t *testing.T) {
	for _, kind := range []string{"esxi", "xcp-ng", "linux"} {
		h := newHost(t, kind)

		for i, text := range otherText() {
			variable := []string{"PMSAPP_CHAP_SECRET=", "PMSAPP_MUTUAL_SECRET="}[i%2]
			h.secrets = []string{"PMSAPP_CHAP_SECRET=x", "PMSAPP_MUTUAL_SECRET=x", variable + text}
			h.refuses(lun(withCHAP), "decrypt it first")
		}
	}
}

func TestScriptsTakeACHAPSecretFromAFileOfWindows(t *testing.T) {
	for _, kind := range []string{"esxi", "xcp-ng", "linux"} {
		h := newHost(t, kind)
		h.secrets = []string{"PMSAPP_CHAP_SECRET=\ufeff" + hostileSecret + "\r\n\r",
			"PMSAPP_MUTUAL_SECRET=" + mutualSecret + "\r"}

		h.mustSetUp(lun(withCHAP, twoPaths))
		checkCHAP(h)
	}
}
