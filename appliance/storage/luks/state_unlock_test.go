package luks

import (
	"context"
	"errors"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/recoverykey"
)

// TestRefusingServer: a node does not say that it waits for a server that has refused it, and does not run clevis.
func TestRefusingServer(t *testing.T) {
	b, key := newBench(t), recoverykey.New()
	var status atomic.Int32
	status.Store(http.StatusOK)
	url := keyServer(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(int(status.Load())) })
	b.must(errors.Join(b.bind(t.Context(), key, catalog.UnlockPolicy{Need: 1, Servers: []catalog.Unlocker{
		{Name: "b", URLs: []string{url}, Key: catalog.ServerKey{Advert: advert()}}}}), b.do(Encrypt, key)))
	b.unmount()
	for answer, want := range map[int32]string{http.StatusNotFound: "has changed its keys",
		http.StatusForbidden: "does not take this address"} {
		status.Store(answer)
		b.opened = nil
		err := b.do(Unlock)
		if output := b.UnlockHint(); !IsRefusal(err) || b.opened != nil || !strings.Contains(output, want) ||
			!strings.Contains(output, string(key.ID())) || strings.Contains(output, "waits for") {
			t.Errorf("%v; clevis has got %v; %s", err, b.opened, output)
		}
	}
	status.Store(http.StatusOK)
	b.must(b.do(Unlock))
}

// TestUnlockTriesAll: the right key need not be the first one that a typed text may mean.
func TestUnlockTriesAll(t *testing.T) {
	b, key := newBench(t), recoverykey.New()
	b.must(b.do(Encrypt, key))
	b.unmount()
	if b.must(b.do(Unlock, recoverykey.New(), key)); IsLocked(b.state) {
		t.Error("the node is locked")
	}
}

// TestServerUnit runs the command of the key server's unit, with the list that root has written.
func TestServerUnit(t *testing.T) {
	b := newBench(t)
	unit := strings.ReplaceAll(string(b.read("../../../packaging/systemd/pmsapp-tang@.service")), "\\\n", " ")
	script := strings.NewReplacer("$$", "$", "%%", "%", `\\`, `\`, "/usr/libexec/tangd", "echo tangd",
		unlockDir, b.path(unlockDir)).
		Replace(regexp.MustCompile(`ExecStart=/bin/sh -c '(.*)'`).FindStringSubmatch(unit)[1])
	expect := func(want string, from ...string) {
		t.Helper()
		for _, address := range from {
			cmd := exec.Command("sh", "-c", script)
			cmd.Env = []string{"REMOTE_ADDR=" + address}
			if output, err := cmd.CombinedOutput(); err != nil || !strings.HasPrefix(string(output), want) {
				t.Errorf("%q gets %q: %v", address, output, err)
			}
		}
	}
	b.must(os.MkdirAll(b.path(unlockDir), 0o755))
	expect("tangd", "192.0.2.7")
	_, err := b.Do(t.Context(), Request{Op: Allow, Clients: []netip.Addr{netip.MustParseAddr("192.0.2.11"),
		netip.MustParseAddr("fe80::1%eth0")}})
	b.must(err)
	expect("tangd", "192.0.2.11", "::ffff:192.0.2.11", "fe80::1%2")
	expect("HTTP/1.1 403 Forbidden\r\n", "192.0.2.7", "192.0.2.1", "92.0.2.11", "192.0.2.111", "fe80::11", "")
}

// TestCurlSettings: curl finds empty settings before it looks for those of root.
func TestCurlSettings(t *testing.T) {
	dir, err := runProgram(t.Context(), nil, "sh", "-c", `printf %s "$CURL_HOME"`)
	b := newBench(t)
	b.must(errors.Join(err, b.bind(t.Context(), recoverykey.New(), catalog.UnlockPolicy{Need: 1,
		Servers: []catalog.Unlocker{
			{URLs: []string{keyServer(t, answers)}, Key: catalog.ServerKey{Advert: advert()}}}})))
	if settings := b.read(b.path(string(dir), ".curlrc")); len(settings) > 0 {
		t.Errorf("%s", settings)
	}
}

// TestUdevHangs: cryptsetup has a limit, and a check of the file system has none.
func TestUdevHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		run := withCryptsetupTimeout(func(ctx context.Context, _ []string, _ string, _ ...string) ([]byte, error) {
			select {
			case <-ctx.Done():
			case <-time.After(time.Hour):
			}
			return nil, ctx.Err()
		})
		if _, err := run(t.Context(), nil, "cryptsetup"); err == nil || !strings.Contains(err.Error(), "udev") {
			t.Error(err)
		}
		if _, err := run(t.Context(), nil, "e2fsck"); err != nil {
			t.Error(err)
		}
	})
}

// TestUnreadableHeader: cryptsetup has the same status for a read error as for a missing header.
func TestUnreadableHeader(t *testing.T) {
	b, keys := newBench(t), []recoverykey.Key{recoverykey.New()}
	for _, err := range []error{b.testKeys(t.Context(), keys, b.root), b.ensureSlot(t.Context(), b.root, keys)} {
		if err == nil || errors.Is(err, ErrHeader) {
			t.Error("a file that cannot be read gives", err)
		}
	}
}

func TestIsHere(t *testing.T) {
	for url, want := range map[string]bool{"http://127.0.0.9:7500": true, "http://localhost": true,
		"http://[::1]": true, "http://0.0.0.0": true, "http://[::ffff:127.0.0.1]": true,
		"http://203.0.113.77": false} {
		if got, err := IsOnThisMachine(t.Context(), url); got != want || err != nil {
			t.Error(url, got, err)
		}
	}
}
