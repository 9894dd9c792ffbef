package block

import "fmt"

// ErrNotBegun is returned in place of ErrEnded if the request has certainly not reached any replica, and never will.
// So even a command that must not be carried out twice may be repeated.
var ErrNotBegun = fmt.Errorf("the request was not begun: %w", ErrEnded)
