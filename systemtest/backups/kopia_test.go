package backups

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/systemtest/rig/backupservers"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestRestoreWithKopiaAlone: single files come back into their share. Then the cluster is gone, and so is pmsApp. The
// commands for kopia on the recovery sheet restore an image and the files of the share. The key is derived as in a
// release.
func TestRestoreWithKopiaAlone(t *testing.T) {
	t.Parallel()
	server, s := backupservers.S3(t), newSite(t, testsite.Options{Binary: program.Build(t), Nodes: 1, NFS: true})
	paper := sheet(s.Run("repository add offsite", server.Bucket(t, "plain", false)+"/office", "--key-file",
		s.file(server.AccessKey, server.SecretKey)))
	s.shows(string(paper), "Nothing is locked there")
	vm, files := s.newDisk("vm1", 80*mib, 2*mib), s.office()
	s.newShare("files", files)
	s.Run("backup create vm1 files --name monday")
	vm.write(70*mib, 8192)
	s.Run("backup create vm1 --name tuesday")

	c, root := s.mount("files")
	projects, err := c.Lookup(t.Context(), root, "projects")
	s.Must(err)
	_, err = c.Remove(t.Context(), projects.File, "plan.odt")
	s.Must(err)
	s.shows(s.Run("backup restore files monday --path projects/plan.odt --dry-run"), "1 file would be restored")
	s.shows(s.Run("backup restore files monday --path projects/plan.odt"), "1 file was restored")
	s.hasFiles("files", files)
	s.Refuses("..", "backup restore files monday --path projects --to ../outside")
	s.Run("backup restore files latest --as copy")
	s.Run("share export copy --insecure --client 127.0.0.0/8 --squash none")
	s.hasFiles("copy", files)
	s.Run("share create other --size 64M --replicas 1")
	s.Run("share export other --insecure --client 127.0.0.0/8 --squash none")
	s.mount("other")
	s.Run("backup restore files monday --into other")
	s.hasFiles("other", files)
	s.Must(s.Kill(0))

	kopia, commands := backupservers.Kopia(t), paper.commands("kopia")
	kopia.Env = append(kopia.Env, "AWS_ACCESS_KEY_ID="+server.AccessKey, "AWS_SECRET_ACCESS_KEY="+server.SecretKey,
		"KOPIA_PASSWORD="+paper.passphrase())
	kopia.Run(t, strings.Fields(commands[0])...)
	list := kopia.Run(t, strings.Fields(commands[1])...)
	if *show {
		t.Log(list)
	}
	out := t.TempDir() // All is restored to one place, the oldest first.
	for _, m := range regexp.MustCompile(`(?m)^ +\d{4}-\S+ \S+ \S+ (\w+) `).FindAllStringSubmatch(list, -1) {
		kopia.Run(t, strings.Fields(strings.NewReplacer("ID", m[1], "DIRECTORY", out).Replace(commands[2]))...)
	}
	read := func(name string) []byte {
		b, err := os.ReadFile(filepath.Join(out, name))
		s.Must(err)
		return b
	}
	s.same("the image", read("vm1.img"), vm.want)
	for name, f := range files {
		if f.Mode&fs.ModeSymlink != 0 {
			f = files[string(f.Data)]
		}
		s.same(name, read(name), f.Data)
	}
}
