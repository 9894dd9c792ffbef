package web

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"testing"

	cdpbrowser "github.com/chromedp/cdproto/browser"
	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/chromedp"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/internal/seed"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// transfers is a browser with a folder for its uploads, and one for its downloads.
type transfers struct {
	crowd
	uploads, downloads string
}

func TestUploadsComeBackAsDownloads(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a daemon and a browser")
	}

	c := testsite.New(t, testsite.Options{Nodes: 1, NFS: true})
	w := transfers{crowd{open(t), c}, t.TempDir(), t.TempDir()}
	w.saveDownloads()
	w.logIn(c.Cluster, 0)

	random := seed.Rand(t)
	content := make([]byte, 5<<20+512)
	for range 100 {
		content[random.IntN(len(content))] = 0xff
	}

	w.imageMakesRoundTrip(content)
	w.abandonedImportResumes(content)
	w.fileMakesRoundTrip(append([]byte("<script>document.title = 'taken'</script>"), content...))
}

// choose writes a file, and chooses it in the field of a form.
func (w transfers) choose(field, name string, content []byte) {
	w.t.Helper()

	path := filepath.Join(w.uploads, name)
	w.Must(os.WriteFile(path, content, 0o600))
	w.do("choosing a file", chromedp.SetUploadFiles(field, []string{path}))
}

// wantDownload waits until the browser has saved a file, and compares it.
func (w transfers) wantDownload(name string, want []byte) {
	w.t.Helper()

	var got []byte
	w.Must(local.Wait(w.t.Context(), "the download", wait, func(context.Context) (_ bool, err error) {
		got, err = os.ReadFile(filepath.Join(w.downloads, name))
		return len(got) > 0, err
	}))

	if !bytes.Equal(got, want) {
		w.t.Errorf("%s: got %d bytes that differ, want the %d that were uploaded", name, len(got), len(want))
	}
}

// wantNoSnapshots waits until the snapshots of all downloads are deleted.
func (w transfers) wantNoSnapshots() {
	w.t.Helper()
	w.Must(local.Wait(w.t.Context(), "the deletion of the snapshots", wait, func(ctx context.Context) (bool, error) {
		left, err := w.Client().Snapshots(ctx, "", api.Page{})
		return err == nil && len(left) == 0, err
	}))
}

func (w transfers) imageMakesRoundTrip(content []byte) {
	w.press("Volumes")
	w.press("Upload a disk image…")
	w.types("Name of the new volume", "vm1")
	w.choose("#upload-file", "vm1.qcow2", []byte("QFI\xfb"))
	w.press("Upload")
	w.sees("This is no raw image.", "pmsapp volume create vm1 --from vm1.qcow2")
	w.look("upload-image")

	w.choose("#upload-file", "vm1-flat.vmdk", content)
	w.sees("Choose the other files of its folder, too.")
	w.ticks("Upload it even if")
	w.sees("Keep the original until the guest has run", "no partition table or file system was recognized")
	w.closes("Upload")
	w.sees("iSCSI volume")
	w.chooses("vm1", "Download…")
	w.look("download-image")
	w.closes("Download")
	w.wantDownload("vm1.raw", content)
}

func (w transfers) abandonedImportResumes(content []byte) {
	v, err := w.Client().BeginImport(w.t.Context(), api.NewImport{Source: markup,
		Name: "vm2", Size: int64(len(content)), Replicas: 1})
	w.Must(err)

	w.press("Volumes")
	w.sees("import unfinished")
	w.press("vm2")
	w.sees("No host can use this volume", markup)
	w.press("Resume the upload…")
	w.look("unfinished-import")
	w.choose("#resume-"+v.ID+"-file", "vm2.img", content)
	w.closes("Resume")
	w.chooses("vm2", "Download…")
	w.closes("Download")
	w.wantDownload("vm2.raw", content)
}

func (w transfers) fileMakesRoundTrip(content []byte) {
	const name = "100% #1 & ä.html"

	w.call("POST", "/v1/shares", `{"name":"isos","size":67108864,"replicas":1}`)
	w.call("POST", "/v1/shares/isos/uploads", `{"path":"abandoned","size":1}`)
	w.press("Shares")
	w.press("isos")
	w.tab("Files")
	w.press("Upload a file…")
	w.choose("#upload-file-file", name, content)
	w.press("Upload")
	w.press("Download…")
	w.closes("Download")
	w.wantDownload(name, content)
	w.wantNoSnapshots()

	w.press("Upload a file…")
	w.choose("#upload-file-file", name, content)
	w.press("Upload")
	w.sees("No file is overwritten: choose another name.", "unfinished upload")
	w.closes("Cancel")
	w.look("share-files")
	w.press("Delete…")
	w.closes("Delete")
	w.until("the end of the unfinished upload", `!document.body.innerText.includes('unfinished upload')`)
}

// saveDownloads lets this window save files.
func (w transfers) saveDownloads() {
	w.do("allowing downloads", chromedp.Func(func(ctx context.Context, _ *chromedp.Target) error {
		window := chromedp.FromContext(ctx)
		_, err := cdp.Call(ctx, window.Browser, cdpbrowser.SetDownloadBehavior, cdpbrowser.SetDownloadBehaviorParams{
			Behavior: "allow", BrowserContextID: window.BrowserContextID, DownloadPath: w.downloads})

		return err
	}))
}
