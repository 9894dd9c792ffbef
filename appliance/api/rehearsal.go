package api

import (
	"context"
	"errors"
)

// Rehearsal is the query of GET /v1/rehearsal. It has settings of a volume or of a host, each of which has a call of
// its own. Those that are empty are not tried.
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

var rehearse = describe(row{"GET /v1/rehearsal", leader, operator, "-",
	"tells whether several settings of a volume or a host can be changed now"},
	func(ctx context.Context, in input[Rehearsal, none]) (Possible, error) {
		return Possible{true}, in.backend.Rehearse(ctx, in.query)
	})

// Rehearse returns the error with which a change of one of the settings would be refused now. It changes nothing, and
// does not tell whether there is such a volume or host. The result is nil if the leader's release does not have the
// call, or if the caller may not make it.
func (c *Client) Rehearse(ctx context.Context, r Rehearsal) error {
	_, err := rehearse.with(r).ask(ctx, c)
	if errors.Is(err, ErrRole) {
		return nil
	}
	return known(err)
}
