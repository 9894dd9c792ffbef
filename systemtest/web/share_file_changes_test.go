package web

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
)

// changesFiles creates a folder, renames a file and deletes it, while an NFS client watches.
func (o office) changesFiles() {
	const odd = markup + " 100% #&ä"

	ctx := o.t.Context()
	o.call("POST", "/v1/shares", `{"name":"isos","size":67108864,"replicas":1}`)
	o.call("POST", "/v1/shares/isos/rules", `{"client":"127.0.0.0/8","squash":"none","secure":false}`)

	client := nfsclient.New(nfsclient.Dial(fmt.Sprint(netip.MustParseAddrPort(o.Virtual).Addr(), ":", o.NFS)))
	defer client.Close()

	root, _, err := client.Mount(ctx, "/isos")
	o.Must(err)

	_, err = client.Create(ctx, nfs3.CreateArgs{Where: nfs3.DirOp{Dir: root, Name: "debian.iso"}})
	o.Must(err)
	o.wantOperatorRefused("debian.iso")

	wantLookup := func(name string, want error) {
		_, err := client.Lookup(ctx, root, name)
		if !errors.Is(err, want) {
			o.t.Errorf("the client's lookup of %q: got %v, want %v", name, err, want)
		}
	}

	o.press("Shares")
	o.press("isos")
	o.tab("Files")
	o.press("Create a folder…")
	o.types("Name", "linux")
	o.closes("Create")
	wantLookup("linux", nil)

	o.chooses("debian.iso", "Rename…")
	o.types("New name", "linux")
	o.press("Rename")
	o.sees("already. Type another name here.")
	o.types("New name", odd)
	o.confirmsUnused("Rename")
	o.sees(odd)
	o.look("share-file-changes")
	wantLookup(odd, nil)

	o.chooses(odd, "Delete…")
	o.confirmsUnused("Delete")
	wantLookup(odd, nfs3.ErrNoEnt)

	o.chooses("linux", "Delete…")
	o.closes("Delete")
	wantLookup("linux", nfs3.ErrNoEnt)

	o.makesHomeFolderWithQuota(client, root)

	log, err := o.Client().AuditCSV(ctx, api.AuditFilter{})
	for _, entry := range []string{"created the folder linux", "renamed debian.iso to", "deleted linux in"} {
		if !strings.Contains(string(log), entry) {
			o.t.Errorf("the audit log is %s (%v), want %q in it", log, err, entry)
		}
	}
}

func (o office) makesHomeFolderWithQuota(client *nfsclient.Client, top nfs3.Handle) {
	ctx := o.t.Context()

	o.press("Create a folder…")
	o.types("Name", "anna")
	o.ticks("For a user")
	o.types("Owner", "1000:100")
	o.look("home-folder-form")
	o.closes("Create")

	home, err := client.Lookup(ctx, top, "anna")
	o.Must(err)
	if a := home.Attr; a.UID != 1000 || a.GID != 100 || a.FileMode&0o7777 != 0o700 {
		o.t.Errorf("the folder has %+v, want the owner 1000:100 and the mode 700", a)
	}

	file, err := client.Create(ctx, nfs3.CreateArgs{Where: nfs3.DirOp{Dir: home.File, Name: "letter"}})
	o.Must(err)
	o.Succeeds(client.Setattr(ctx, file.File, nfs3.SetAttr{UID: new(uint32(1000))}, nil))
	o.Succeeds(client.Write(ctx, file.File, 0, []byte("Dear Bert"), nfs3.FileSync))

	o.tab("Summary")
	o.press("Set a quota…")
	o.types("Limit", "4K")
	o.look("share-quota-form")
	o.closes("Save")
	o.sees("The default is 4 KiB for each user", "at the limit")
	o.look("share-quotas")

	o.call("POST", "/v1/shares/isos/quotas", `{"limit":"none"}`)
}

func (o office) confirmsUnused(button string) {
	o.press(button)
	o.sees("may be in use")
	o.ticks("I am sure that no guest uses it")
	o.closes(button)
}

// wantOperatorRefused checks that an operator without the right to delete permanently cannot delete a file.
func (o office) wantOperatorRefused(file string) {
	access, err := o.Client().AddToken(o.t.Context(), api.NewAccess{Name: "helper", Role: "operator"})
	o.Must(err)

	operator, err := api.NewClient([]string{o.Nodes[0].Config.Address.API}, access.Token)
	o.Must(err)
	defer operator.Close()

	err = operator.DeleteFile(o.t.Context(), "isos", api.DeleteFileQuery{Path: file, Force: true})
	if !errors.Is(err, api.ErrRole) {
		o.t.Errorf("an operator's deletion: got %v, want %v", err, api.ErrRole)
	}
}
