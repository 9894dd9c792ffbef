package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

// testUID is the user that gets the files in these tests. No machine has a name for this number.
const testUID = 64321

func testChowner() chowner {
	return chowner{user: &user.User{Username: "someone", Uid: "64321", Gid: "64321"}, uid: testUID, gid: testUID,
		out: io.Discard}
}

// createFiles creates files with the given owners. A name that ends with / is a directory.
func createFiles(t *testing.T, dir string, owners map[string]int) {
	t.Helper()
	if os.Getuid() != 0 {
		t.Skip("needs root, to give files away")
	}
	for name, uid := range owners {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		var err error
		if strings.HasSuffix(name, "/") {
			err = os.MkdirAll(path, 0o755)
		} else {
			err = os.WriteFile(path, nil, 0o600)
		}
		if err == nil {
			err = os.Chown(path, uid, uid)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func ownerOf(t *testing.T, path string) int {
	t.Helper()
	info, err := os.Lstat(path)
	if err != nil {
		t.Fatal(err)
	}
	return int(info.Sys().(*syscall.Stat_t).Uid)
}

// TestChangesOwners: a node that root has created and run can go on as the user, and no other file gets a new owner.
func TestChangesOwners(t *testing.T) {
	dir := t.TempDir()
	createFiles(t, dir, map[string]int{"state/identity": 0, "state/catalog.db": 0, "pool/pmsapp-pool": 0,
		"pool/epochs":           0,
		"pool/replicas/aa/data": 0, "pool/lost+found/": 0, "pool/notes": 0, "new/lost+found/": 0,
		"added/pmsapp-pool": 0,
		"files/letter":      0, "other/pmsapp-pool": 7, "secret": 0})
	file := filepath.Join(dir, "pmsapp.toml")
	for name, text := range map[string]string{
		"pmsapp.toml": fmt.Sprintf("name = 'a'\nstate = '%[1]s/state'\npools = ['%[1]s/pool', '%[1]s/new', "+
			"'%[1]s/files', '%[1]s/other', '%[1]s/away']\n", dir),
		"state/pools": fmt.Sprintf(`{"%s/added": "00"}`, dir),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for link, to := range map[string]string{"state/link": "secret", "pool/replicas/aa/map": "secret"} {
		if err := os.Symlink(filepath.Join(dir, to), filepath.Join(dir, link)); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Link(filepath.Join(dir, "files/letter"), filepath.Join(dir, "pool/replicas/aa/sums")); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(filepath.Join(dir, "state"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := testChowner().chownAll(file); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]int{"state": testUID, "state/identity": testUID, "state/catalog.db": testUID,
		"state/pools": testUID, "pool": testUID, "pool/pmsapp-pool": testUID, "pool/replicas/aa": testUID,
		"pool/replicas/aa/data": testUID, "pool/lost+found": 0, "pool/notes": 0, "new": testUID, "added": testUID,
		"added/pmsapp-pool": testUID, "files": 0, "files/letter": 0, "other/pmsapp-pool": 7, "secret": 0,
		"pmsapp.toml": 0} {
		if got := ownerOf(t, filepath.Join(dir, name)); got != want {
			t.Errorf("%s is of %d, not %d", name, got, want)
		}
	}
	info, err := os.Stat(file)
	if err != nil {
		t.Fatal(err)
	}
	if info.Mode().Perm() != 0o640 || info.Sys().(*syscall.Stat_t).Gid != testUID {
		t.Error("the user cannot read the configuration:", info.Mode())
	}
}

// TestUntrusted: a list that the user may have written does not make anything theirs.
func TestUntrusted(t *testing.T) {
	dir := t.TempDir()
	createFiles(t, dir, map[string]int{"state/identity": testUID, "wanted/pmsapp-pool": 0, "c/pmsapp.toml": testUID})
	list := filepath.Join(dir, "state/pools")
	if err := os.WriteFile(list, fmt.Appendf(nil, `{"%s/wanted": "00"}`, dir), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Chown(list, testUID, testUID); err != nil {
		t.Fatal(err)
	}
	g := testChowner()
	if got, _ := g.listedPools(filepath.Join(dir, "state")); len(got) > 0 {
		t.Error("the user's list of pools counts:", got)
	}
	err := g.chownAll(filepath.Join(dir, "c/pmsapp.toml"))
	if err == nil || !strings.Contains(err.Error(), "others than root") {
		t.Error("the user's configuration counts:", err)
	}
}

// TestSharedState: a state directory that others may enter is reported, and does not get a new owner.
func TestSharedState(t *testing.T) {
	dir := t.TempDir()
	createFiles(t, dir, map[string]int{"lib/identity": 0, "lib/dpkg/status": 0})
	err := testChowner().chownState(filepath.Join(dir, "lib"))
	if err == nil || !strings.Contains(err.Error(), "chmod 700") ||
		ownerOf(t, filepath.Join(dir, "lib/identity")) != 0 {
		t.Error(err)
	}
}

// TestDevice: if a pool is on a device of the group disk, the user is added to that group. For any other group there
// is an error.
func TestDevice(t *testing.T) {
	disk, err := user.LookupGroup("disk")
	if err != nil || os.Getuid() != 0 {
		t.Skip("needs root and the group disk: ", err)
	}
	gid, err := strconv.Atoi(disk.Gid)
	if err != nil {
		t.Fatal(err)
	}
	for group, want := range map[int]string{gid: "someone disk", 0: ""} {
		node := filepath.Join(t.TempDir(), "device") // nobody opens it
		if err := syscall.Mknod(node, syscall.S_IFBLK|0o660, 0); err != nil {
			t.Skip("no device can be made here: ", err)
		}
		if err := os.Chown(node, 0, group); err != nil {
			t.Fatal(err)
		}
		g, joined := testChowner(), ""
		g.join = func(user, group string) error { joined = user + " " + group; return nil }
		if err := g.chownPool(node); (err == nil) != (want != "") || joined != want {
			t.Errorf("a device of group %d: %q, %v", group, joined, err)
		}
		if ownerOf(t, node) != 0 {
			t.Error("the device changes hands")
		}
	}
}

// TestReinstalled: what the user had under another number is taken over if no user has that number. The list of such a
// user leads only to its own files. For the files of another user there is a message with the command.
func TestReinstalled(t *testing.T) {
	const former, another, daemon = 64123, 64124, 1
	dir := t.TempDir()
	createFiles(t, dir, map[string]int{"state/": former, "state/identity": former, "state/pools": former,
		"pool/":            former,
		"pool/pmsapp-pool": former, "pool/replicas/aa/data": former, "pool/notes": former, "taken/pmsapp-pool": daemon,
		"added/pmsapp-pool": former, "roots/pmsapp-pool": 0, "others/pmsapp-pool": another})
	file := filepath.Join(dir, "pmsapp.toml")
	if err := errors.Join(os.Chmod(filepath.Join(dir, "state"), 0o700),
		os.WriteFile(file, fmt.Appendf(nil, "name = 'a'\nstate = '%[1]s/state'\n"+
			"pools = ['%[1]s/pool', '%[1]s/taken']\n", dir), 0o600),
		os.WriteFile(filepath.Join(dir, "state/pools"), fmt.Appendf(nil,
			`{"%[1]s/added": "00", "%[1]s/roots": "01", "%[1]s/others": "02"}`, dir), 0o600)); err != nil {
		t.Fatal(err)
	}
	g, output := testChowner(), new(strings.Builder)
	g.out = output
	if err := g.chownAll(file); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]int{"state": testUID, "state/identity": testUID, "pool": testUID,
		"pool/pmsapp-pool": testUID, "pool/replicas/aa/data": testUID, "pool/notes": former,
		"taken/pmsapp-pool": daemon, "added/pmsapp-pool": testUID,
		"roots": 0, "roots/pmsapp-pool": 0, "others/pmsapp-pool": another} {
		if got := ownerOf(t, filepath.Join(dir, name)); got != want {
			t.Errorf("%s is of %d, not %d", name, got, want)
		}
	}
	if !strings.Contains(output.String(), "run chown -R 64321: "+dir+"/taken\n") {
		t.Error(output)
	}
}

func TestEachDocumentedEntryOfAPoolGetsTheNewOwner(t *testing.T) {
	formats, err := os.ReadFile("../../../docs/dev/FORMATS.md")
	if err != nil {
		t.Fatal(err)
	}

	entries := map[string]int{}
	for _, match := range regexp.MustCompile(`(?m)^    <pool>/([^/ ]+)`).FindAllSubmatch(formats, -1) {
		entries[string(match[1])] = 0
		entries[string(match[1])+".new"] = 0
	}

	if _, ok := entries[superblock]; !ok {
		t.Fatalf("expected FORMATS to list the files of a pool, got %v", entries)
	}

	pool := t.TempDir()
	createFiles(t, pool, entries)

	err = testChowner().chownPool(pool)
	if err != nil {
		t.Fatal(err)
	}

	for name := range entries {
		if got := ownerOf(t, filepath.Join(pool, name)); got != testUID {
			t.Errorf("expected %s to belong to the user %d, got %d", name, testUID, got)
		}
	}
}
