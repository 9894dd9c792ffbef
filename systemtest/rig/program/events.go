package program

import (
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/event"
)

// Args returns the arguments of an event.
func Args(e api.Event) event.Args {
	if e.Arguments == nil {
		return event.Args{}
	}
	return event.Decode(string(*e.Arguments))
}
