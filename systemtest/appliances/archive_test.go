package appliances

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/pmsapp/pmsapp/systemtest/rig/container"
)

// archiveURL is where the machines find the test's apt repositories.
const archiveURL = "http://" + container.Host

// archiveKey is the name of the key that signs them.
const archiveKey = "archive@pmsapp.invalid"

// archive is a web server with signed apt repositories, each in a directory of its own.
type archive struct {
	dir string
	key string // the public key, as text
}

// startArchive starts an archive without repositories. It must be called in the test's namespaces.
func startArchive(t *testing.T) archive {
	t.Helper()
	t.Setenv("GNUPGHOME", t.TempDir())
	container.Run(t, "gpg", "--batch", "--passphrase", "", "--quick-generate-key", archiveKey, "ed25519", "sign")
	a := archive{dir: t.TempDir(), key: container.Run(t, "gpg", "--armor", "--export", archiveKey)}

	listener, err := net.Listen("tcp", container.Host+":80")
	if err != nil {
		t.Fatal(err)
	}
	files := http.FileServer(http.Dir(a.dir))
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Del("If-Modified-Since") // a repository may change twice in a second
		files.ServeHTTP(w, r)
	})}
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })

	return a
}

// repository returns the directory of a repository, and creates it if need be.
func (a archive) repository(t *testing.T, name string) string {
	t.Helper()
	dir := filepath.Join(a.dir, name)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}

	return dir
}

// signAsDebian signs the packages in a directory with the names of one of Debian's archives.
func signAsDebian(t *testing.T, dir, label, codename string) {
	t.Helper()
	container.Run(t, "sh", "-ec", `cd "$0"
rm -f InRelease
apt-ftparchive packages . >Packages
release=$(apt-ftparchive release .)
printf 'Origin: Debian\nLabel: %s\nCodename: %s\n%s\n' "$1" "$2" "$release" |
gpg --batch --local-user "$3" --clearsign --output InRelease`, dir, label, codename, archiveKey)
}

// useInsteadOfDebian replaces all apt sources in a root tree by one line, whose key is the archive's.
func (a archive) useInsteadOfDebian(t *testing.T, root, source string) {
	t.Helper()
	const keyring = "/etc/apt/keyrings/test.asc"
	container.Run(t, "grep", "-q", "^deb .*-security main$", root+"/etc/apt/sources.list")
	err := errors.Join(os.WriteFile(root+keyring, []byte(a.key), 0o644),
		os.WriteFile(root+"/etc/apt/sources.list", []byte("deb [signed-by="+keyring+"] "+source+"\n"), 0o644))
	if err != nil {
		t.Fatal(err)
	}
}

// sample is a package without programs.
type sample struct {
	name     string
	version  int
	depends  string
	conffile string // the content of its configuration file /NAME.conf; empty: it has none
	postinst string // commands of the shell
	claimKiB int    // the size that it claims to have when it is installed
}

// build puts the package into a directory, in the place of its former version.
func (p sample) build(t *testing.T, dir string) {
	t.Helper()
	control := filepath.Join(t.TempDir(), "DEBIAN")
	fields := fmt.Sprintf("Package: %s\nVersion: %d\nArchitecture: all\nInstalled-Size: %d\nMaintainer: test <%s>\n"+
		"Description: a sample\n", p.name, p.version, p.claimKiB, archiveKey)
	if p.depends != "" {
		fields += "Depends: " + p.depends + "\n"
	}

	err := errors.Join(os.Mkdir(control, 0o755), os.WriteFile(control+"/control", []byte(fields), 0o644),
		os.WriteFile(control+"/postinst", []byte("#!/bin/sh\n"+p.postinst+"\n"), 0o755))
	if p.conffile != "" {
		path := "/" + p.name + ".conf"
		err = errors.Join(err, os.WriteFile(control+"/conffiles", []byte(path+"\n"), 0o644),
			os.WriteFile(filepath.Dir(control)+path, []byte(p.conffile), 0o644))
	}
	if err != nil {
		t.Fatal(err)
	}

	container.Run(t, "dpkg-deb", "--build", filepath.Dir(control), filepath.Join(dir, p.name+".deb"))
}
