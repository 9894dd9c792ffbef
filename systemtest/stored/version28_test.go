package stored

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/catalogbackup/catalogfile"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// These files are in the sites of catalog version 28 and later.
const (
	catalogSheet = "catalog.sheet"
	chapFile     = "chap.secret"
)

// storedSettings has the settings that recordVersion28 makes, as a site's file.
const storedSettings = `
pools: {node1: {/proc/self/cwd/node1/pool: {size: 4G, reserve: 1M}}}
hosts: {guarded: {chap_user: guarded, chap_secret_file: chap.secret}}
volumes: {sectors4k: {export: {hosts: [guarded]}}}
shares: {office: {quotas: {default: 4M, "1000": 2M}}}
`

// removedHost has the host that recordVersion28 removes.
const removedHost = `hosts: {removed: {iqns: "iqn.2000-01.com.example:removed", addresses: 192.0.2.2}}`

// recordVersion28 leaves the records of that version in the catalog, and the sizes in the directory pools.
func (s *site) recordVersion28() {
	if s.Version < catalog.TaskResultsSince {
		return
	}

	// The reserve that a pool chooses by itself depends on the disk of the machine that writes the site.
	for _, node := range s.storageNodes() {
		if node != "node2" {
			s.run("pool set %s %s --size 4G --reserve 1M --yes", node, filepath.Join(root, node, "pool"))
		}
	}

	s.run("backup restore --all --yes") // It finds nothing to do, and leaves its record.
	s.run("share quota office 4M")
	s.run("share quota office 2M --user 1000")
	s.run("snapshot restore office first --path projects/2027/Maße --to restored")
	s.Shares["office"]["restored"] = s.Shares["office"]["projects/2027/Maße"]

	s.must(os.WriteFile(s.path(chapFile), []byte("a stored secret\n"), 0o600))
	s.run("host add guarded --iqn iqn.2000-01.com.example:guarded --chap-user guarded --secrets-file %s", chapFile)
	s.run("lun export sectors4k --change --host guarded --yes")
	s.run("host add removed --iqn iqn.2000-01.com.example:removed --address 192.0.2.2")
	s.run("host remove removed --yes")
	s.run("user rules --permanent-delete operators --yes")

	s.must(os.WriteFile(s.path(catalogSheet), s.run("catalog sheet"), 0o600))
	s.run("catalog confirm --sheet %s", catalogSheet)

	s.EndedTask = string(regexp.MustCompile(`scrub-\d+`).Find(s.run("volume scrub sectors4k --json")))
	s.run("task wait %s", s.EndedTask)

	s.retry("all records in the catalog", func(context.Context) error { // Progress marks come within seconds.
		s.run("catalog backup %s", catalogCopy)
		return s.checkCatalogCopy()
	})
}

// checkCatalogCopy looks for the records of version 28 that no command shows, or that a leader would make again.
func (s *site) checkCatalogCopy() error {
	st, err := catalogfile.Read(s.path(catalogCopy))
	if err != nil {
		return err
	}

	volume := func(name string) catalog.Volume {
		v, _ := st.VolumeNamed(name)
		return v
	}
	repository, _ := st.RepositoryNamed("local")

	for what, isThere := range map[string]bool{
		"a progress mark":                 volume("vm").ProgressMark > 0,
		"the snapshot of a rollback":      !volume("rolled-back").RolledBackTo.IsZero(),
		"the backup of a restored volume": volume("heir").RestoredBackup != nil,
		"a restore of files":              volume("office").FileRestore != nil,
		"a restore of the site":           repository.SiteRestore != nil,
		"a reduction of protection":       st.Reductions.Count > 0,
		"sealed secrets":                  catalogfile.SecretsKey(st) != "",
	} {
		if !isThere {
			return fmt.Errorf("expected %s in the copy of the catalog, but it has none", what)
		}
	}

	return nil
}

// expectVersion28 checks what recordVersion28 has left.
func (s *site) expectVersion28() {
	if s.Version < catalog.TaskResultsSince {
		return
	}

	s.must(s.checkCatalogCopy())
	s.run("task wait %s", s.EndedTask)
	s.expectSettings()
}

// expectSettings compares the settings and the secret of recordVersion28 with the cluster, which must also remember the
// removed host.
func (s *site) expectSettings() {
	s.must(os.WriteFile(s.path("settings.yaml"), []byte(storedSettings), 0o600))
	s.run("site diff settings.yaml")

	s.must(os.WriteFile(s.path("removed.yaml"), []byte(removedHost), 0o600))
	s.retry("the harm of a removed host's return", func(ctx context.Context) error {
		out, _ := s.command(ctx, s.Nodes[0], "site", "diff", "removed.yaml").CombinedOutput() // They differ.
		if !strings.Contains(string(out), "which was removed") {
			return fmt.Errorf("expected the host to be known as removed, got %q", out)
		}

		return nil
	})
}
