package luks

import (
	"strings"
	"testing"
)

func TestKeyServerWithAPasswordIsRefusedWithoutRepeatingIt(t *testing.T) {
	for _, server := range []string{"http://anna:horse@tang.lan", "http://anna:horse#1@tang.lan",
		"http://anna:12/horse@tang.lan", "http://horse@tang.lan", "anna:horse@tang.lan"} {
		_, err := addressOf(server)
		if err == nil || !strings.Contains(err.Error(), "no password") || strings.Contains(err.Error(), "horse") {
			t.Errorf("%s: got %v, want an error that names the cause, but not the password", server, err)
		}
	}
}
