package hostscript

import (
	"encoding/hex"
	"strings"
	"testing"
)

// newGuestWithServer returns a new guest whose LUN has the server "files". The id of the volume that it has served is
// empty for a server of release 0.8.0.
func newGuestWithServer(t *testing.T, servedID string) *host {
	h := newHost(t, "samba")
	h.write("state/content", "XFSB")
	h.write("state/label", "pmsapp-smb\n")
	h.write("state/server/smb.conf", "[global]\n  netbios name = FILES\n")
	h.write("state/server/passwd", "anna:*:70001:70000:::\n")
	h.write("state/server/group", "smb-people:*:70000:\n")

	if servedID != "" {
		h.write("state/server/volume-id", servedID+"\n")
	}

	return h
}

func TestOnlyACopyOfAFileServerWaitsForTheAdmin(t *testing.T) {
	formerNAA := []byte{0x30, 9, 9, 9, 9, 9, 9, 9}
	formerID := "3" + hex.EncodeToString(formerNAA)
	asCopy := func(l *LUN) { l.IsCopy = true }
	asReplacement := func(l *LUN) { l.Replaced = [][]byte{formerNAA} }

	for name, c := range map[string]struct {
		storage   Storage
		servedID  string
		wantWaits bool
	}{
		"the volume itself, a standby or a real restore": {lun(), scsiID, false},
		"the same from release 0.8.0":                    {lun(), "", false},
		"a restore in place of a deleted volume":         {lun(asReplacement), formerID, false},
		"a copy that was confirmed in another guest":     {lun(asCopy), scsiID, false},
		"a clone or a trial":                             {lun(asCopy), formerID, true},
		"a clone or a trial from release 0.8.0":          {lun(asCopy), "", true},
		"a flattened clone":                              {lun(), formerID, true},
		"a restore in place of a deleted clone":          {lun(asReplacement), "3777", true},
	} {
		t.Run(name, func(t *testing.T) {
			h := newGuestWithServer(t, c.servedID)
			if !c.wantWaits {
				h.mustSetUp(c.storage)
				return
			}

			for range 2 {
				h.refuses(c.storage, `is a copy of the file server "files"`)
			}

			if h.read("state/packages") != "open-iscsi\nxfsprogs\nattr\n" || h.called("mount", h.path("srv/files")) {
				t.Errorf("expected neither Samba nor a mount at the server's place, got:\n%s", h.read("calls"))
			}
		})
	}
}

func TestCopyOfAFileServerRunsOnTheAdminsWordAndIsNotAskedAgain(t *testing.T) {
	for wantName, arguments := range map[string][]string{"": {"--former-server-off"}, "trial\n": {"--name", "Trial"}} {
		h := newGuestWithServer(t, "3777")

		out, err := h.setUp(lun(), arguments...)
		if err != nil {
			t.Fatalf("expected %q to start the server, got %v: %s", arguments, err, out)
		}

		if got := h.read("var/lib/pmsapp-people/name-of-" + scsiID); got != wantName {
			t.Errorf("%q: got the name %q, want %q", arguments, got, wantName)
		}

		h.mustSetUp(lun())
	}
}

func TestCopyOfAFileServerGetsNoUnusableName(t *testing.T) {
	for arguments, want := range map[string]string{
		"--name Files":                     "is a copy",
		"--name anna":                      "a person has the name",
		"--name a/b":                       "up to 15 letters",
		"--name abcdefghijklmnop":          "up to 15 letters",
		"--name":                           "takes either",
		"--name trial --former-server-off": "takes either",
	} {
		h := newGuestWithServer(t, "3777")

		out, err := h.setUp(lun(), strings.Fields(arguments)...)
		if err == nil || !strings.Contains(out, want) {
			t.Errorf("%s: expected a failure with %q, got %v: %s", arguments, want, err, out)
		}
	}
}
