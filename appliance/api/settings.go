package api

import (
	"context"
	"errors"
	"reflect"
)

// VolumeSettings is the body of POST /v1/volumes/NAME/settings. The change is atomic. Omitted settings are not changed.
type VolumeSettings struct {
	// Note is any text.
	Note *string `json:"note,omitempty" did:"changed the note or the labels of {name}"`
	// Labels replaces all labels of the volume, as in SetLabels.
	Labels map[string]string `json:"labels,omitzero" did:"changed the note or the labels of {name}"`
	// Use is "shared" or "exclusive".
	Use string `json:"use,omitempty" empty:"refused" did:"marked {name} as {.use}"`
	// Class is the class of the pools that are to store the volume, or "any".
	Class string `json:"class,omitempty" empty:"refused" did:"set the class of {name} to {.class}"`
	// Server is the name of the node that is to serve the volume. The value "leader" pins the volume to the leader, and
	// "auto" lets it be served by the node whose home address its hosts connect to.
	Server string `json:"server,omitempty" empty:"refused" did:"chose {.server} to serve {name}"`
	// Durability is "disk" or "memory".
	Durability string `json:"durability,omitempty" empty:"refused" did:"set the durability of {name} to {.durability}"`
	// Quotas replaces all quotas of a share, and is as in Volume.
	Quotas map[string]string `json:"quotas,omitzero" did:"changed the quotas of {name}"`
}

// Rehearsal is the query of GET /v1/rehearsal, a dry run of changes to the settings of a volume or a host. Empty
// settings are not checked.
type Rehearsal struct {
	Volume     string `query:"volume"`
	Class      string `query:"class"`
	Server     string `query:"server"`
	Durability string `query:"durability"`
	Use        string `query:"use"`

	Host   string `query:"host"`
	Paths  string `query:"paths"`
	Beside string `query:"beside"`
}

// Rehearsal returns the query for a dry run of these settings on a volume. It includes all settings except the note,
// the labels and the quotas.
func (s VolumeSettings) Rehearsal(volume string) Rehearsal {
	r := Rehearsal{Volume: volume}
	for f, value := range reflect.ValueOf(s).Fields() {
		if to := reflect.ValueOf(&r).Elem().FieldByName(f.Name); to.IsValid() {
			to.Set(value)
		}
	}
	return r
}

// SetVolumeEndpoint changes several settings of a volume or a share. If one of them is refused, none changes.
var SetVolumeEndpoint = postTo[VolumeSettings, Volume](row{
	pattern: "POST /v1/volumes/{name}/settings", at: leader, may: operator, names: "{name}",
	does:   "changes several settings of a volume or a share: all of them, or none",
	client: "SetVolume",
	audit:  []string{"changed settings of {name}"},

	mayBeRehearsed: always,
})

var RehearseEndpoint = dryRun[Rehearsal](row{
	pattern: "GET /v1/rehearsal", at: leader, may: operator, names: "-",
	does: "shows whether several settings of a volume or a host can be changed now",
})

// Rehearse returns the error with which a change of one of the settings would be refused now. It changes nothing. The
// result is also nil if the caller's role does not allow the call.
func (c *Client) Rehearse(ctx context.Context, r Rehearsal) error {
	_, err := ask(ctx, c, with(RehearseEndpoint, r))
	if errors.Is(err, ErrRole) {
		return nil
	}
	return err
}
