package web

import (
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/pquerna/otp/totp"

	"github.com/pmsapp/pmsapp/appliance/access/admintoken"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
)

// enrols confirms the key that the page shows, and returns it with the recovery codes.
func (b *browser) enrols(picture string) (key string, recovery []string) {
	b.t.Helper()
	b.sees("Scan this with an authenticator app")
	b.look(picture)
	key = strings.ReplaceAll(b.list(`[document.querySelector('.qr + .line code').textContent]`)[0], " ", "")
	b.types("Code of the new key", b.codeOf(key, -time.Hour))
	b.press("Confirm")
	b.sees("behind the cluster's", "The cluster's time is")
	b.types("Code of the new key", b.codeOf(key, 0))
	b.press("Confirm")
	b.sees("Save your recovery codes")
	b.look(picture + " codes")
	return key, b.list(`document.querySelector('.recovery-codes code').textContent.split('\n')`)
}

// codeOf returns the code of an app whose clock is ahead by this much.
func (b *browser) codeOf(key string, ahead time.Duration) string {
	code, err := totp.GenerateCode(key, time.Now().Add(ahead))
	if err != nil {
		b.t.Fatal(err)
	}
	return code
}

// secondFactor sets one up for the admin anna, who is logged in, and requires one of another user.
func (b *browser) secondFactor(password string) {
	b.t.Helper()
	as := func(user string) {
		b.press("Log out")
		b.types("User", user)
		b.until("opening the settings", `(location.hash = '#/settings?tab=users', true)`)
		b.types("Password or token", password)
		b.press("Log in")
	}
	b.call("POST", "/v1/users", `{"name":"first.last","role":"read-only","password":"`+password+`"}`)
	b.press("Settings")
	b.tab("Users")
	b.sees("set up your own first")
	b.press("Set up a second factor…")
	b.types("Your password", password)
	b.press("Continue")
	key, recovery := b.enrols("second factor")
	b.closes("Close")
	b.press("Require it…")
	b.sees("at their next login: first.last.")
	b.closes("Require it")
	b.sees("All users need a second factor.", "10 unused recovery codes")
	b.look("second factor settings")

	as("first.last")
	b.enrols("second factor required")
	b.press("I have saved them")
	b.sees("Your account: first.last")

	as("anna")
	b.types("Code", recovery[0])
	b.press("Log in")
	b.sees("9 unused recovery codes")
	as("anna")
	b.types("Code", recovery[0])
	b.press("Log in")
	b.sees("has been used already")
	b.look("second factor login")
	b.types("Code", b.codeOf(key, 30*time.Second))
	b.press("Log in")

	b.press("Make it optional…")
	b.closes("Make it optional")
	b.press("Change password…")
	b.types("Current password", password)
	b.types("New password", password+"2")
	b.types("Code", recovery[1])
	b.closes("Change password")
	b.press("Remove your second factor…")
	b.types("Your password", password+"2")
	b.types("Code", recovery[2])
	b.closes("Remove")
	b.press("Reset…")
	b.closes("Reset")
	b.until("no second factors", `!document.querySelector('[data-head="Second factor"] .good')`)
	b.sees("Your password alone lets you in.")
}

// logsInAlone stops all nodes but the one whose page is open, and logs in there as the form says.
func (b *browser) logsInAlone(c *local.Cluster, node int) {
	b.t.Helper()
	b.press("Log out")
	b.press("Cannot log in?")
	b.sees("Without a quorum, use the token of this node", admintoken.NodeFileName)
	for i := range c.Nodes {
		if i == node {
			continue
		}
		if err := c.Kill(i); err != nil {
			b.t.Fatal(err)
		}
	}
	token, err := os.ReadFile(filepath.Join(c.Nodes[node].Config.State, admintoken.NodeFileName))
	if err != nil {
		b.t.Fatal(err)
	}

	_, err = c.WaitStatus(b.t.Context(), "the loss of the quorum", wait,
		func(s api.Status) bool { return s.Leader == "" })
	if err != nil {
		b.t.Fatal(err)
	}

	// The page repeats a login with a password for a while, which must not hold the token up.
	b.types("User", "anna")
	b.types("Password or token", "any password at all")
	b.press("Log in")
	b.sees("Trying again", "Without a quorum no password works")

	b.types("User", " ")
	b.types("Password or token", strings.TrimSpace(string(token)))
	b.press("Log in")
	b.sees("the token of node "+c.Nodes[node].Name, "There has been no quorum")
}
