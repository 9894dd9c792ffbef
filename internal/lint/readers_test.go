package lint

import (
	"fmt"
	"go/ast"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// formatReader matches the functions and files that packages textfile and mounttable replace.
	formatReader = regexp.MustCompile(`^(pem\.Decode|tls\.(Load)?X509KeyPair|pkcs12\.Decode\w*|` +
		`ssh\.Parse\w*PrivateKey\w*|.*\.AppendCertsFromPEM|\w+\.BOMOverride|mountinfo\.\w+|` +
		`".*proc/(self/)?mount(s|info)")$`)

	// fileReader matches the functions that packages which get the names of users' files must not call for a text.
	fileReader     = regexp.MustCompile(`^os\.(ReadFile|Open)$`)
	getsUsersFiles = regexp.MustCompile(`^(appliance/(cli|config|api|access/\w+|nodes/ups)|plugin/vsphere)/[^/]+$`)
)

// ownReading has the files that do so nevertheless, by the reason why they may.
var ownReading = map[string]string{
	"it is the one reader of its format": `
		internal/textfile/textfile.go internal/textfile/certificates.go internal/mounttable/mounttable.go
		appliance/access/webcert/parse.go appliance/backup/repository/secrets.go`,
	"it passes the bytes to package textfile": `appliance/cli/site.go appliance/config/load.go`,
	"it reads PEM that package textfile has checked before it was stored": `
		appliance/access/webcert/upload.go appliance/backup/repository/backend_s3.go
		internal/textfile/servertrust/servertrust.go appliance/monitor/notify/send_mail_oauth.go`,
	"it reads a file that pmsApp has written": `
		appliance/access/auditlog/queue.go cluster/web_certificate.go plugin/vsphere/config.go
		plugin/vsphere/memory.go`,
	"it copies the file without reading its lines": `appliance/monitor/support/node_files.go`,
}

func TestUsersFilesAndTheMountTableHaveOneReader(t *testing.T) {
	var known []string
	for _, files := range ownReading {
		known = append(known, strings.Fields(files)...)
	}

	eachProductFile(t, func(path string, file *ast.File) {
		used := ""
		for n := range ast.Preorder(file) {
			name := ""
			switch n := n.(type) {
			case *ast.SelectorExpr:
				name = fmt.Sprint(n.X, ".", n.Sel)
			case *ast.BasicLit:
				name = n.Value
			}

			if formatReader.MatchString(name) || getsUsersFiles.MatchString(path) && fileReader.MatchString(name) {
				used = name
			}
		}

		switch isKnown := slices.Contains(known, path); {
		case used != "" && !isKnown:
			t.Errorf("%s uses %s, want package textfile or mounttable, or a reason in ownReading", path, used)
		case used == "" && isKnown:
			t.Errorf("%s reads nothing itself, want it taken out of ownReading", path)
		}
	})
}
