package notify

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

func TestURLWithAPasswordIsRefusedWithoutRepeatingIt(t *testing.T) {
	for _, password := range []string{"horse", "horseü", "horse 1", "horse#1", "horse?1", "horse/1", "horse%s"} {
		rest := "://anna:" + password + "@example.com/path"
		mail := catalog.Receiver{Form: "mail", URL: "smtp://example.com", To: "a@example.com", MinLevel: "info",
			TokenURL: "https" + rest, ClientID: "id", Secret: []byte("s")}

		for name, err := range map[string]error{
			"mail server": Check(catalog.Receiver{Form: "mail", URL: catalog.Secret("smtp" + rest)}),
			"webhook":     Check(catalog.Receiver{Form: "webhook", URL: catalog.Secret("https" + rest)}),
			"token URL":   Check(mail),
			"heartbeat":   CheckHeartbeat(catalog.Heartbeat{URL: catalog.Secret("https" + rest)}),
		} {
			if err == nil || !strings.Contains(err.Error(), "no password") || strings.Contains(err.Error(), "horse") {
				t.Errorf("%s with %q: got %v, want an error that names the cause, but not the password", name,
					password, err)
			}
		}
	}
}
