package admin

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/diskimage"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/cli/transfer"
	"github.com/pmsapp/pmsapp/internal/sparse"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

// witnessClient returns a client of the witness, which passes all data on to the leader and back.
func (s site) witnessClient() *api.Client {
	token, err := api.ReadToken(s.TokenFile())
	s.Must(err)

	client, err := api.NewClient([]string{s.Nodes[2].Config.Address.API}, token)
	s.Must(err)
	client.Retry, client.Accept = local.Timeout, api.HarmKinds()
	s.T.Cleanup(client.Close)

	return client
}

func (s site) beginImport(client *api.Client, name string, size int) (v api.Volume) {
	s.Must(program.RetryOnConflict(s.Ctx, func(ctx context.Context) (err error) {
		v, err = client.BeginImport(ctx, api.NewImport{Source: name + ".raw",
			Name: name, Size: int64(size), Replicas: 2})
		return err
	}))

	return v
}

// abandonImport leaves a volume with the first half of a disk, and with other data after that.
func (s site) abandonImport(name string, disk []byte) {
	ctx, client, half := s.Ctx, s.witnessClient(), disk[:len(disk)/2]
	s.beginImport(client, name, len(disk))

	writer, err := client.OpenImport(ctx, name, api.OpenImport{})
	s.Must(err)

	data := api.AppendImportPart(api.AppendImportPart(nil, 0, half), int64(len(half)), half)
	s.Must(client.WriteImport(ctx, name, writer, data))
	s.Must(client.CheckpointImport(ctx, name, api.ImportCheckpoint{ImportWriter: writer,
		Offset:   int64(len(half)),
		Checksum: uint32(sparse.Checksum(0).With(0, half))}))
}

func testAbandonedImport(s site) {
	disk := append(content(1<<20+8192), make([]byte, 1<<20-8192)...)
	s.abandonImport("half", disk)

	s.wantOutput("volume list", "its import from half.raw is at 50%")
	s.refuses("lun export half --everybody", "import of the volume is not finished")
	s.refuses("volume copy half other", "import of the volume is not finished")
	s.refuses("volume create half --from "+s.writeFile("other", bytes.Repeat([]byte{1}, len(disk))), "other data")

	s.wantOutput("volume create half --address 127.0.0.0/8 --from "+s.writeFile("half.raw", disk), "resumes at 1")
	compare(s.Site, "half", disk)

	s.abandonImport("given-up", disk)
	s.admin("volume delete given-up")

	trash := s.admin("volume list --trash")
	if strings.Contains(trash, "given-up") {
		s.T.Errorf("the trash has %q, want no unfinished import there", trash)
	}
}

// killsLeader kills the leader before the second write of an import.
type killsLeader struct {
	*api.Client
	kills chan func() error // yields nothing to do, the kill, and then nothing again
}

func (k killsLeader) WriteImport(ctx context.Context, volume string, w api.ImportWriter, data []byte) error {
	if kill := <-k.kills; kill != nil {
		if err := kill(); err != nil {
			return err
		}
	}

	return k.Client.WriteImport(ctx, volume, w, data)
}

func testImportOverFailover(s site) {
	disk := content(20 << 20)
	image, err := diskimage.Open(s.Ctx, s.writeFile("disk", disk), diskimage.Options{})
	s.Must(err)
	defer image.Close()

	client := s.witnessClient()
	v := s.beginImport(client, "moving", len(disk))
	s.settled("moving")
	status, err := client.Status(s.Ctx, false)
	s.Must(err)

	kills := make(chan func() error, 2)
	kills <- nil
	kills <- func() error { return s.Kill(s.Index(status.Leader)) }
	close(kills)

	job := transfer.Import{Cluster: killsLeader{client, kills}, Volume: v, Source: image, Estimate: image.Estimate,
		Progress: func(transfer.Phase, int64, int64) {}}
	writer, err := job.Run(s.Ctx)
	s.Must(err)

	_, err = client.FinishImport(s.Ctx, v.ID, api.FinishImport{ImportWriter: writer,
		Export: &api.NewExport{Everybody: true}})
	s.Must(err)
	compare(s.Site, "moving", disk)
}

func (s site) wantError(what string, err, want error) {
	s.T.Helper()

	if !errors.Is(err, want) {
		s.T.Errorf("%s: got %v, want %v", what, err, want)
	}
}

func testFileUpload(s site) {
	const name = "<b>page ä.html"

	ctx, client := s.Ctx, s.witnessClient()
	page := append(append([]byte("<script>alert(1)</script>"), make([]byte, 2<<20)...), content(1001)...)
	wanted := api.NewUpload{Path: name, Size: int64(len(page))}

	upload, err := client.BeginUpload(ctx, "files", wanted)
	s.Must(err)
	rival, err := client.BeginUpload(ctx, "files", api.NewUpload{Path: name})
	s.Must(err)

	finish := api.FinishUpload{NewUpload: wanted, Upload: upload}
	s.Must(client.WriteUpload(ctx, "files", upload, 0, page[:1<<20]))
	s.wantError("finishing early", client.FinishUpload(ctx, "files", finish), api.ErrConflict)
	s.wantError("leaving a gap", client.WriteUpload(ctx, "files", upload, 1<<20+1, page[:1]), api.ErrInvalid)
	s.Must(client.WriteUpload(ctx, "files", upload, 1<<20, page[1<<20:]))
	s.Must(client.FinishUpload(ctx, "files", finish))
	s.Must(client.FinishUpload(ctx, "files", finish))

	finished := api.Upload{Temporary: name, Inode: upload.Inode}
	s.wantError("a late write", client.WriteUpload(ctx, "files", upload, 0, page[1:2]), api.ErrNotFound)
	s.wantError("writing to a file", client.WriteUpload(ctx, "files", finished, 0, page[1:2]), api.ErrInvalid)
	s.wantError("deleting a file", client.CancelUpload(ctx, "files", name), api.ErrInvalid)
	s.wantError("replacing a file", client.FinishUpload(ctx, "files",
		api.FinishUpload{Path: name, Upload: rival}), api.ErrConflict)
	s.Must(client.CancelUpload(ctx, "files", rival.Temporary))

	for path, want := range map[string]error{name: api.ErrConflict, "../x": api.ErrInvalid, "none/x": api.ErrNotFound,
		".snapshots": api.ErrInvalid, name + "/x": api.ErrNotFound} {
		_, err := client.BeginUpload(ctx, "files", api.NewUpload{Path: path})
		s.wantError("uploading "+path, err, want)
	}

	_, err = client.BeginUpload(ctx, "files", api.NewUpload{Path: "large", Size: 1 << 30})
	s.wantError("uploading more than the share takes", err, api.ErrConflict)

	listed, err := client.ShareFiles(ctx, "files", api.DirectoryQuery{})
	if err != nil || listed.Total != 1 || listed.Entries[0].Name != name {
		s.T.Errorf("got the directory %+v and %v, want only %s", listed, err, name)
	}

	s.admin("snapshot create files --name uploaded")
	s.wantDownload(client, "/v1/volumes/files/snapshots/uploaded/data?path="+url.QueryEscape(name), page)
	s.wantOutput("audit list", "downloaded "+name+" from snapshot uploaded of files")
}

// wantDownload checks that the witness sends some content, as a file that no browser shows.
func (s site) wantDownload(client *api.Client, path string, want []byte) {
	token, err := api.ReadToken(s.TokenFile())
	s.Must(err)

	request, err := http.NewRequestWithContext(s.Ctx, http.MethodGet,
		"https://"+s.Nodes[2].Config.Address.API+path, nil)
	s.Must(err)
	request.Header.Set("Authorization", "Bearer "+token)

	response, err := client.Transport().RoundTrip(request)
	s.Must(err)
	defer response.Body.Close()

	got, err := io.ReadAll(response.Body)
	if err != nil || !bytes.Equal(got, want) {
		s.T.Errorf("got %d bytes (%.100q) and %v, want the %d bytes of the file", len(got), got, err, len(want))
	}

	for header, want := range map[string]string{"Content-Type": "application/octet-stream",
		"Content-Disposition": "attachment", "X-Content-Type-Options": "nosniff",
		"Content-Security-Policy": "sandbox"} {
		got := response.Header.Get(header)
		if !strings.Contains(got, want) {
			s.T.Errorf("%s: got %q, want %q in it", header, got, want)
		}
	}
}
