package api

import (
	"context"
	"errors"
	"slices"
)

// sendOnce sends a call to one node, and decodes the answer into out. If the call is refused for its harms, and Confirm
// agrees to them, it is sent again with their acceptance. The refusal has changed nothing, so the request id stays.
func (c *Client) sendOnce(ctx context.Context, base string, call *clientCall, out any) error {
	for {
		err := c.exchange(ctx, base, call, out)

		var refusal *Error
		if !errors.As(err, &refusal) || refusal.Reason != ReasonHarm {
			return err
		}

		kinds := slices.DeleteFunc(KindsOf(refusal.Harms), func(kind HarmKind) bool {
			return slices.Contains(c.Accept, kind) || slices.Contains(call.confirmed, kind)
		})
		if len(kinds) == 0 || c.Confirm == nil {
			return err
		}

		if err := c.Confirm(refusal); err != nil {
			return err
		}

		call.confirmed = append(call.confirmed, kinds...)
	}
}
