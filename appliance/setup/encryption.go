package setup

import (
	"context"
	"net/http"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/setup/bootstrap"
	"github.com/pmsapp/pmsapp/appliance/storage/diskencryption"
	"github.com/pmsapp/pmsapp/internal/recoverykey"
)

// Confirmation proves that the user has the recovery sheet that POST /v1/setup/sheet has returned.
type Confirmation struct {
	Key string `json:"key"` // as the user has typed it back
	ID  string `json:"id"`
}

// offerRecoverySheet answers POST /v1/setup/sheet with a new recovery sheet. It returns an error instead if the machine
// could not encrypt the disks that the posted Plan names.
func (s *server) offerRecoverySheet(w http.ResponseWriter, r *http.Request) {
	_, c, _, err := s.readPlan(w, r)
	if err == nil {
		err = cannotEncrypt(diskencryption.MayEncrypt(r.Context(), c.State, c.Pools))
	}
	respond(w, bootstrap.NewSheet(c.Name), err)
}

func (p Plan) initEncrypted(ctx context.Context, c config.Config) (bootstrap.Made, error) {
	key, err := recoverykey.Confirm(p.Encrypt.Key, recoverykey.ID(p.Encrypt.ID))
	if err != nil {
		return bootstrap.Made{}, api.Errorf(api.ErrInvalid.In("key"), "", "%v", err)
	}
	made, err := bootstrap.InitEncrypted(ctx, c, nil, []recoverykey.Key{key}, p.firstCommands(time.Now())...)
	return made, cannotEncrypt(err)
}

func cannotEncrypt(err error) error {
	if err == nil {
		return nil
	}
	return api.Errorf(api.ErrConflict.In("encrypt"), "", "%v", err)
}
