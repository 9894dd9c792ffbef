package web

import (
	"errors"
	"net"
	"slices"
	"strconv"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
)

// yesterdaysFile restores a deleted file from a snapshot to its place, and an overwritten one from a backup beside the
// present one. The names have characters that mean something in HTML and in addresses.
func (w crowd) yesterdaysFile() {
	w.t.Helper()
	const folder, gone, changed = "Plans? 100% #1", markup + ".txt", "budget.ods"
	ctx, client := w.t.Context(), w.Client()
	w.call("POST", "/v1/shares", `{"name":"office","size":67108864,"replicas":1,"mode":"1777"}`)
	w.call("POST", "/v1/shares/office/rules", `{"clients":["127.0.0.0/8"],"squash":"none","secure":false}`)
	address, _, _ := net.SplitHostPort(w.Nodes[0].Config.Address.API)
	nfs := nfsclient.New(nfsclient.Dial(net.JoinHostPort(address, strconv.Itoa(int(w.NFS)))))
	defer nfs.Close()
	top, _, err := nfs.Mount(ctx, "/office")
	w.Must(err)
	dir, err := nfs.Mkdir(ctx, top, folder, nfs3.SetAttr{})
	w.Must(err)
	write := func(name, text string) {
		w.t.Helper()
		f, err := nfs.Create(ctx, nfs3.CreateArgs{Where: nfs3.DirOp{Dir: dir.File, Name: name}})
		w.Must(err)
		_, err = nfs.Write(ctx, f.File, 0, []byte(text), nfs3.FileSync)
		w.Must(err)
	}
	for _, name := range []string{gone, changed, "same", "Latin-1 \xe4"} {
		write(name, "yesterday")
	}
	before := w.written("office")
	w.call("POST", "/v1/snapshots", `{"volumes":["office"],"name":"monday"}`)
	if after := w.written("office"); before == 0 || after != before {
		w.t.Errorf("hosts have written %d bytes before the snapshot, and %d after it", before, after)
	}
	_, err = client.AddRepository(ctx, api.NewRepository{Name: "usb", Address: w.t.TempDir(), Node: w.Nodes[0].Name})
	w.Must(err)
	w.call("POST", "/v1/backups", `{"volumes":["office"],"name":"night"}`)
	write(changed, "today, and longer")
	_, err = nfs.Remove(ctx, dir.File, gone)
	w.Must(err)

	d, err := client.SnapshotFiles(ctx, "office", "monday", api.DirectoryQuery{Path: folder, After: gone, Limit: 2})
	if e := d.Entries; err != nil || d.Total != 4 || len(e) != 2 || !e[0].Garbled || e[1].Now != api.EntryChanged {
		w.t.Errorf("a part of the directory: %+v, %v", d, err)
	}
	for path, want := range map[string]error{"..": api.ErrInvalid, "none": api.ErrNotFound,
		folder + "/same": api.ErrNotFound} {
		_, err := client.SnapshotFiles(ctx, "office", "monday", api.DirectoryQuery{Path: path})
		if !errors.Is(err, want) {
			w.t.Errorf("the directory %q: %v", path, err)
		}
	}

	_, err = w.WaitStatus(ctx, "the backup", 3*wait, func(s api.Status) bool {
		return slices.ContainsFunc(s.Volumes, func(v api.Volume) bool { return len(v.Backups) > 0 })
	})
	w.Must(err)
	w.press("Shares")
	w.press("office")
	w.tab("Snapshots")
	w.press("Browse")
	w.press(folder)
	asOf := func(past string) {
		w.t.Helper()
		w.until("choosing "+past, `(o => !!o && (o.selected = true, o.parentNode.dispatchEvent(new Event('change'))))(
			[...document.querySelectorAll('#past option')].find(o => o.text.endsWith(%q)))`, past)
		w.until("its folder", `!!document.querySelector('.list') &&
			document.querySelector('#past [selected]').text.endsWith(%q)`, past)
	}
	asOf("snapshot monday")
	w.sees(gone, "deleted", "changed")
	w.look("files")
	restore := func(name, plan string) {
		w.t.Helper()
		w.browser.clicks("restoring "+name, `[...document.querySelectorAll('.list tbody tr')]
			.find(e => e.querySelector('bdi').textContent === %q)?.querySelector('button')`, name)
		w.sees(plan)
		w.until("text that stays text", `!document.querySelector('.typed')`)
		w.press("Restore")
		w.sees("1 done")
		w.closes("Close")
	}
	restore(gone, "9 B to copy.")
	w.until("the file to be back", `!document.querySelector('.list').innerText.includes('deleted')`)
	asOf("backup in usb night")
	restore(changed, "It becomes budget (night).ods.")
	for name, want := range map[string]string{gone: "yesterday", "budget (night).ods": "yesterday",
		changed: "today, and longer"} {
		f, err := nfs.Lookup(ctx, dir.File, name)
		w.Must(err)
		if got, err := nfs.Read(ctx, f.File, 0, 100); err != nil || string(got.Data) != want {
			w.t.Errorf("%s has %q: %v", name, got.Data, err)
		}
	}
}

// written returns how many bytes hosts have written to a volume.
func (w crowd) written(volume string) (bytes int64) {
	all, err := w.Client().IO(w.t.Context())
	w.Must(err)
	for _, v := range all.Volumes {
		if v.Name == volume {
			bytes = v.Write.Bytes
		}
	}
	return bytes
}
