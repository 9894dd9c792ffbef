package catalogbackup

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/catalogbackup/catalogfile"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/recoverykey"
)

// PrepareKeyMethod calls Keys.Prepare at the leader.
const PrepareKeyMethod calls.Method[bool, uint64] = "prepare-catalog-key"

// keyInterval is how soon a cluster gets its key after its upgrade, for a backup that is made offline.
const keyInterval = 5 * time.Second

// Keys manages the key that seals the secrets in the backups, and its recovery sheet.
type Keys struct {
	Requests requests.Proposer
	Leads    func() bool
}

// Register implements subject.Subject.
func (k Keys) Register(r *subject.Registry) {
	r.AddCalls(
		api.Bind(api.CatalogSheetEndpoint, k.Sheet),
		api.Bind(api.ConfirmCatalogSheetEndpoint,
			func(ctx context.Context, in api.Input[api.None, api.ConfirmCatalogSheet]) error {
				return k.Confirm(ctx, in.Request, in.Body.Key)
			}),
	)

	r.AddRPC(calls.Bind(PrepareKeyMethod, k.Prepare))

	r.AddLoops(base.Loop{Name: "catalog-key", Every: keyInterval, AtOnce: true, While: k.Leads,
		Step: func(ctx context.Context) error {
			_, err := k.Prepare(ctx, false)
			return err
		}})
}

// IsKeyPrepared tells whether a backup of this state can be made without Keys.Prepare.
func IsKeyPrepared(st *catalog.State, leavesNode bool) bool {
	return !st.SealsSecrets() || (st.CatalogKey.Key != "" && (st.CatalogKey.Needed || !leavesNode))
}

// Prepare gives the cluster a key if it has none, and records that its sheet is needed if the backup leaves its node.
// It returns an index at which the catalog has both.
func (k Keys) Prepare(ctx context.Context, leavesNode bool) (uint64, error) {
	for {
		st := k.Requests.Cluster.State()
		if IsKeyPrepared(st, leavesNode) {
			return st.Index, nil
		}

		set := catalog.SetCatalogKey{Former: st.CatalogKey.Key, Key: st.CatalogKey}
		set.Key.Needed = leavesNode
		if set.Key.Key == "" {
			set.Key.Key = catalog.Secret(recoverykey.New())
		}

		err := k.Requests.Propose(ctx, catalog.Command{Body: set})
		if !errors.Is(err, catalog.ErrCatalogKeyChanged) || ctx.Err() != nil {
			return k.Requests.Cluster.State().Index, err
		}
	}
}

// checkHasSheet returns why the cluster has no sheet for its catalog.
func checkHasSheet(st *catalog.State) error {
	if st.DiskEncryption.IsOn() {
		return api.Errorf(api.ErrConflict, "pmsapp encryption sheet prints it",
			"this cluster is encrypted, so the sheet for its disks also opens the backups of its catalog")
	}

	return requests.MayWrite(st, catalog.SealedSecretsSince, "sealing the secrets in backups of the catalog")
}

// Sheet returns the recovery sheet, after a change of its key if that is asked for.
func (k Keys) Sheet(ctx context.Context, request string, ask api.AskCatalogSheet) (api.ClusterSheet, error) {
	if err := checkHasSheet(k.Requests.Cluster.State()); err != nil {
		return api.ClusterSheet{}, err
	}

	_, err := k.Prepare(ctx, false)
	if err == nil && ask.NewKey {
		err = k.Requests.Propose(ctx, catalog.Command{Request: request, Body: catalog.SetCatalogKey{
			Former: k.Requests.Cluster.State().CatalogKey.Key,
			Key:    catalog.CatalogKey{Key: catalog.Secret(recoverykey.New())}}})
	}
	if err != nil {
		return api.ClusterSheet{}, err
	}

	st := k.Requests.Cluster.State()
	key := recoverykey.Key(st.CatalogKey.Key)

	return api.ClusterSheet{Key: string(key), ID: string(key.ID()),
		Lines: strings.Split(strings.TrimSpace(catalogfile.Sheet(st)), "\n")}, nil
}

// Confirm records that an admin has the sheet, if the typed key is the present one.
func (k Keys) Confirm(ctx context.Context, request, typed string) error {
	st := k.Requests.Cluster.State()
	if err := checkHasSheet(st); err != nil {
		return err
	}

	key := st.CatalogKey.Key
	if _, err := recoverykey.Confirm(typed, recoverykey.Key(key).ID()); err != nil {
		return api.Errorf(api.ErrInvalid.In("key"), "pmsapp catalog sheet prints the sheet", "%v", err)
	}

	confirm := catalog.SetCatalogKey{Former: key, Key: catalog.CatalogKey{Key: key, Confirmed: true}}

	return k.Requests.Propose(ctx, catalog.Command{Request: request, Body: confirm})
}
