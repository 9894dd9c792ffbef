package lint

import (
	"go/ast"
	"slices"
	"strings"
	"testing"
)

// removers has all functions that delete a file or move one over another, by the reason why it is a file of ours.
var removers = map[string]string{
	"it is in the node's state directory, under a name that only the node uses": `admintoken.removeIfReplaced
		cluster.cancel cluster.commit cluster.dropTrees cluster.makeJournal
		cluster.setCatalogAside cluster.shrink cluster.sweepTrees cluster.CheckVacant local.LoseState
		cluster.loadSupersession auditlog.write
		cluster.CompleteRejoin cluster.moveCatalog cluster.writeCatalog forcequorum.ForceNewCluster forcequorum.Loops
		process.remove setup.stageIdentity setup.startIfPending setup.checkStagedIdentity forcequorum.change`,
	"it is in the state directory, in one of root's own directories, or is the LUKS file of the state": `luks.discardNewFile
		luks.dropHeld luks.dropNote luks.removeWorkspace luks.mountState luks.renameNewFile
		luks.keepFormerStateFile luks.removeMount luks.replaceFile`,
	"it is in a directory that the command has made for itself, and nothing outside is replaced": `diskimage.openNBD
		diskimage.close
		transfer.Save transfer.publish transfer.Remove`,
	"a pool begins empty, and leaves names that are not ours": "vfs.RemoveAll vfs.Rename",
	"it has just made the file, under a name that was free": `cli.Run cli.newAdmin ownfile.Prepare
		setup.checkConfig smart.writeReport catalogbackup.tryDirectory`,
	"the user or Kubernetes has named this very file": `ownfile.Replace setup.clear csi.listen csi.registerAgain
		csi.removeMountPoint vsphere.Run`,
	"the name says that this node has made the backup": "catalogbackup.saveToDir",
	"the name is one of kopia's or of the cache, or the repository has made the directory": `repository.Close
		repository.remove repository.rename repository.replaceFile repository.drop repository.evict`,
	"the directory in /run is only for this file":           "check.SaveFindings",
	"a demo has marked the directory, and uses these names": "demo.freshDir",
	"it is a stand-in for tests, in a directory of its own": "csitest.iscsiadm csitest.multipath",
}

// TestRemovals: what we write into a folder that others may share deletes only its own files. So each function that
// removes or replaces a file has to be in removers. To write a file that a user has named, use package ownfile.
func TestRemovals(t *testing.T) {
	var known, found []string
	for _, names := range removers {
		known = append(known, strings.Fields(names)...)
	}
	eachProductFile(t, func(_ string, file *ast.File) {
		if file.Name.Name == "main" { // Those are the tools that build packages and images.
			return
		}
		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && removes(f) {
				found = append(found, file.Name.Name+"."+f.Name.Name)
			}
		}
	})
	for _, name := range found {
		if !slices.Contains(known, name) {
			t.Errorf("%s removes or replaces a file: why can that not be a file of somebody else?", name)
		}
	}
	for _, name := range known {
		if !slices.Contains(found, name) {
			t.Errorf("%s removes no file", name)
		}
	}
}

// removes tells whether a function uses os.Remove, os.RemoveAll, os.Rename, ownfile.Remove or ownfile.Commit.
func removes(f *ast.FuncDecl) bool {
	functions := []string{"Remove", "RemoveAll", "Rename", "Commit"}
	for n := range ast.Preorder(f) {
		if s, ok := n.(*ast.SelectorExpr); ok && slices.Contains(functions, s.Sel.Name) {
			if from, ok := s.X.(*ast.Ident); ok && (from.Name == "os" || from.Name == "ownfile") {
				return true
			}
		}
	}
	return false
}
