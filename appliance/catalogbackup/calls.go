package catalogbackup

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/input"
	"github.com/pmsapp/pmsapp/internal/private"
	"github.com/pmsapp/pmsapp/internal/textfile"
	"github.com/pmsapp/pmsapp/internal/whatif"
)

const (
	// ReportMethod asks a storage node for the places in its file, and for the result of its last backup.
	ReportMethod calls.Method[struct{}, api.NodeCatalogCopies] = "catalog-copies"
	// TryMethod has a storage node try a directory. The answer says why the node cannot use it, or is empty.
	TryMethod calls.Method[string, string] = "catalog-copies-try"
)

const (
	reportTimeout = time.Second
	// serverTimeout is how long the first backup may take to reach a server, while the admin waits.
	serverTimeout = 20 * time.Second
)

// ownFieldsHint is the advice for a password that may not have survived inside a URL.
const ownFieldsHint = "leave the user and the password out of the URL, and give them separately (--user)"

// errWitness is the answer of a witness, which keeps no backups.
var errWitness = errors.New("a witness keeps no backups of the catalog")

// Calls answers the calls of admins and of other nodes about the copies of the backups.
type Calls struct {
	Manager  *Manager // nil on a witness
	File     config.Backup
	Requests requests.Proposer
}

// Register implements subject.Subject.
func (c Calls) Register(r *subject.Registry) {
	r.AddCalls(
		api.Bind(api.GetCatalogCopiesEndpoint, c.Show),
		api.Bind(api.SetCatalogCopiesEndpoint, c.Set),
		api.Bind(api.RemoveCatalogCopiesEndpoint,
			func(ctx context.Context, in api.Input[api.RemoveCatalogCopiesQuery, api.None]) (api.CatalogCopies, error) {
				return c.Remove(ctx, in.Request, in.Query)
			}),
	)

	r.AddRPC(
		calls.Bind(ReportMethod, c.HandleReport),
		calls.Bind(TryMethod, c.HandleTry),
	)
}

// HandleReport answers ReportMethod.
func (c Calls) HandleReport(context.Context, struct{}) (api.NodeCatalogCopies, error) {
	if c.Manager == nil {
		return api.NodeCatalogCopies{}, errWitness
	}

	newest, err := c.Manager.Newest()
	report := api.NodeCatalogCopies{Directory: c.File.Directory, Server: private.URL(c.File.URL).Server(),
		Newest: newest}
	if err != nil && !c.Manager.haveCopiesChanged() {
		report.Fault = fault.ShortMessage(err)
	}

	return report, nil
}

// HandleTry answers TryMethod.
func (c Calls) HandleTry(_ context.Context, dir string) (string, error) {
	if c.Manager == nil {
		return "", errWitness
	}

	if err := c.Manager.tryDirectory(dir); err != nil {
		return err.Error(), nil
	}

	return "", nil
}

// Show tells where each storage node copies its backups to.
func (c Calls) Show(ctx context.Context) (api.CatalogCopies, error) {
	st := c.Requests.Cluster.State()
	nodes, set := calls.StorageNodes(st), st.Overrides.Backup
	reports := calls.CallNodes(ctx, c.Requests.Cluster, reportTimeout, nodes, ReportMethod, struct{}{}, c.HandleReport)

	out := api.CatalogCopies{Source: api.SourceOf(set != nil)}
	for _, n := range nodes {
		report, hasAnswered := reports[n.ID]
		if !hasAnswered {
			report.Fault = calls.NoAnswer
		}

		if set != nil {
			report.Directory, report.Server = set.Directory, private.URL(set.URL).Server()
		}

		report.Node, report.Fault = n.Name, private.HideStored(report.Fault)
		out.Nodes = append(out.Nodes, report)
	}

	return out, nil
}

// Set replaces the places of the copies, if they work.
func (c Calls) Set(ctx context.Context, request string, set api.SetCatalogCopies) (api.CatalogCopies, error) {
	copies, err := parseCopies(set)
	if err != nil {
		return api.CatalogCopies{}, err
	}

	out, err := c.commit(ctx, request, &copies)
	if errors.Is(err, errLoginRefused) {
		return out, api.Errorf(api.ErrConflict.In("url"), loginHint(set), "%v", err)
	}

	return out, err
}

// loginHint says what to do after a server has refused the login of a request.
func loginHint(set api.SetCatalogCopies) string {
	server, _ := config.ParseBackupURL(strings.TrimSpace(set.URL)) // parseCopies has checked it
	_, hasPassword := server.User.Password()

	switch {
	case hasPassword && strings.Contains(set.URL, "%"):
		return "check them; a password with % is safe only outside the URL (--user)"
	case server.User == nil && set.User == "":
		return "give a user and a password (--user)"
	}

	return "check them"
}

func parseCopies(set api.SetCatalogCopies) (catalog.BackupCopies, error) {
	typed := strings.TrimSpace(set.URL)
	address, loginErr := input.WithCredentials(typed, set.User, set.Password)
	copies := catalog.BackupCopies{Directory: set.Directory, URL: catalog.Secret(address), CA: set.CA}

	switch server, err := config.ParseBackupURL(typed); {
	case errors.Is(err, input.ErrPasswordInURL):
		return copies, api.Errorf(api.ErrInvalid.In("url"), ownFieldsHint, "url: %v", input.ErrPasswordInURL)
	case typed != "" && (err != nil || InsecureServer(server) != ""):
		return copies, api.Errorf(api.ErrInvalid.In("url"), "write it as in https://backup.lan/pmsapp/",
			"url: it needs https://, because the backups have the cluster's settings, and it cannot have ? or #")
	case typed == "" && loginErr != nil:
		return copies, api.Errorf(api.ErrInvalid.In("url"), "", "url: a user and a password need a server")
	case loginErr != nil:
		return copies, api.Errorf(api.ErrInvalid.In("user"), "", "%v", loginErr)
	case copies.Directory == "" && copies.URL == "":
		return copies, api.Errorf(api.ErrInvalid.In("url"), "", "name a URL, a directory, or both")
	case copies.Directory != "" && !filepath.IsAbs(copies.Directory):
		return copies, api.Errorf(api.ErrInvalid.In("directory"), "",
			"directory: %.100q is not an absolute path, as in /mnt/backup", copies.Directory)
	case copies.CA == "":
		return copies, nil
	}

	ca, err := textfile.CAs([]byte(copies.CA))
	if err != nil {
		return copies, api.Errorf(api.ErrInvalid.In("ca"), "", "ca: it %v", err)
	}
	copies.CA = string(ca)

	return copies, nil
}

// Remove ends the copying, or leaves it to the files.
func (c Calls) Remove(ctx context.Context, request string, q api.RemoveCatalogCopiesQuery) (api.CatalogCopies, error) {
	if q.Reset {
		return c.commit(ctx, request, nil)
	}

	return c.commit(ctx, request, &catalog.BackupCopies{})
}

func (c Calls) commit(ctx context.Context, request string, copies *catalog.BackupCopies) (api.CatalogCopies, error) {
	before := c.Requests.Cluster.State()

	var inFileOnly []whatif.Reduction // The catalog does not know the places in the file.
	if before.Overrides.Backup == nil && copies != nil {
		was, is := *before, *before
		was.Overrides.Backup = &catalog.BackupCopies{Directory: c.File.Directory, URL: catalog.Secret(c.File.URL)}
		is.Overrides.Backup = copies
		inFileOnly = c.Requests.Protection(ctx, &was).Reductions(&is)
	}

	if err := api.RefuseHarms(ctx, requests.HarmsOf(inFileOnly)...); err != nil {
		return api.CatalogCopies{}, err
	}

	if copies != nil {
		if err := c.try(ctx, *copies); err != nil {
			return api.CatalogCopies{}, err
		}
	}

	err := c.Requests.Propose(ctx, catalog.Command{Request: request, Body: catalog.SetBackupCopies{Backup: copies}})
	if err != nil {
		return api.CatalogCopies{}, err
	}

	c.Requests.Announce(ctx, api.Who(ctx), inFileOnly)

	return c.Show(ctx)
}

// try tries the server last, because only that leaves a backup behind.
func (c Calls) try(ctx context.Context, copies catalog.BackupCopies) error {
	if err := c.tryDirectory(ctx, copies.Directory); err != nil || copies.URL == "" {
		return err
	}

	if c.Manager == nil {
		return api.Errorf(api.ErrNoLeader, "repeat the command in a few seconds", "%v", errWitness)
	}

	ctx, cancel := context.WithTimeout(ctx, serverTimeout)
	defer cancel()

	switch err := c.Manager.tryServer(ctx, copies); {
	case errors.Is(err, errLoginRefused):
		return err // Set adds the hint, which depends on how the login was given.
	case err != nil:
		return api.Errorf(api.ErrConflict.In("url"), "the server must accept files by PUT, as WebDAV does, and have "+
			"a certificate that is trusted", "%v", err)
	}

	return nil
}

func (c Calls) tryDirectory(ctx context.Context, dir string) error {
	if dir == "" {
		return nil
	}

	nodes := calls.StorageNodes(c.Requests.Cluster.State())
	faults := calls.CallNodes(ctx, c.Requests.Cluster, 2*directoryTimeout, nodes, TryMethod, dir, c.HandleTry)

	for _, n := range nodes {
		switch why, hasAnswered := faults[n.ID]; {
		case !hasAnswered:
			return api.Errorf(api.ErrConflict, "try again when it is back",
				"%s does not answer, so it cannot try the directory", n.Name)
		case why != "":
			return api.Errorf(api.ErrConflict.In("directory"), "name a directory on another disk or machine, in "+
				"which each storage node may write", "%s cannot use %.100q: %s", n.Name, dir, why)
		}
	}

	return nil
}
