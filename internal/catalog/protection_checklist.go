package catalog

import (
	"fmt"
	"slices"
)

// The catalog does not validate the names of checklist items, so that a later release can add items. It only limits the
// number of dismissed items and the length of their names.
const (
	maxDeclined = 32
	maxItemName = 32
)

// DeclineChecklistItem records that an admin has dismissed an item of the protection checklist. If Undo is set, the
// dismissal is withdrawn. A repetition succeeds.
type DeclineChecklistItem struct {
	Item string `json:"Item"`
	Undo bool   `json:"Undo,omitempty"`
}

func (b DeclineChecklistItem) apply(s *State, _ Command) (Result, error) {
	if b.Item == "" || len(b.Item) > maxItemName {
		return Result{}, invalid("the name of an item cannot have %d bytes", len(b.Item))
	}
	var all []string
	for _, item := range s.Declined {
		if item != b.Item {
			all = append(all, item)
		}
	}
	if !b.Undo {
		all = append(all, b.Item)
	}
	if len(all) > maxDeclined {
		return Result{}, fmt.Errorf("%w dismissed items: at most %d are allowed", ErrLimit, maxDeclined)
	}
	slices.Sort(all)
	s.Declined = all
	return Result{}, nil
}
