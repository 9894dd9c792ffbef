package api

import "context"

// Rename is the body of POST /v1/volumes/NAME/rename.
type Rename struct {
	Name string `json:"name"` // the volume's name from then on
}

// RenameEffect is a side effect of renaming a volume. It concerns something that selects volumes by name, such as a
// schedule or a token with a prefix.
type RenameEffect struct {
	Kind string `json:"kind"`
	Name string `json:"name"` // of the affected schedule, token, user, guest, Kubernetes volume or alarm
	Text string `json:"text"` // says what changes, and what to do about it
}

// These are the kinds of effects of a rename.
const (
	LeavesSchedule   = "leaves-schedule"
	LeavesStandby    = "leaves-standby"
	EntersStandby    = "enters-standby"
	EntersSchedule   = "enters-schedule"
	LeavesPrefix     = "leaves-prefix"
	EntersPrefix     = "enters-prefix"
	LosesHost        = "loses-host"
	LostByProxmox    = "lost-by-proxmox"
	LostByKubernetes = "lost-by-kubernetes"
	RestartsAlarm    = "restarts-alarm"
)

// renameQuery is the query of GET /v1/volumes/NAME/rename.
type renameQuery struct {
	To string `query:"to" empty:"refused"` // the new name
}

// RenameBackend renames volumes.
type RenameBackend interface {
	// RenameVolume renames a volume. What hosts recognise it by (its NAA identifier and serial number) stays.
	RenameVolume(ctx context.Context, request, volume string, r Rename) (Volume, error)
	// RenameEffects returns what would change if a volume were renamed to the name in `to`. It changes nothing.
	RenameEffects(ctx context.Context, volume, to string) ([]RenameEffect, error)
}

var renameVolume = postTo(row{"POST /v1/volumes/{name}/rename", leader, operator, "{name} name",
	"gives a volume another name"}, Backend.RenameVolume)
var getRenameEffects = describe(row{"GET /v1/volumes/{name}/rename", leader, operator, "-",
	"shows what another name would change for a volume"},
	func(ctx context.Context, in input[renameQuery, none]) ([]RenameEffect, error) {
		return in.backend.RenameEffects(ctx, in.name, in.query.To)
	})

// RenameEffects returns what would change if a volume were renamed to the name in `to`. A leader of an earlier release
// answers with ErrNotFound.
func (c *Client) RenameEffects(ctx context.Context, volume, to string) ([]RenameEffect, error) {
	return getRenameEffects.with(renameQuery{to}).ask(ctx, c, volume)
}

// RenameVolume renames a volume.
func (c *Client) RenameVolume(ctx context.Context, volume string, r Rename) (Volume, error) {
	return renameVolume.send(ctx, c, r, volume)
}
