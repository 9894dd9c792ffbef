package admin

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// TestCheckWhatIf: an argument that is missing, or that the command does not have, is refused by its name. So nobody
// takes the answer for a whole node as that for one of its replicas.
func TestCheckWhatIf(t *testing.T) {
	for w, field := range map[api.WhatIf]string{
		{Command: api.IfNodeRemoved, Node: "a"}:                    "",
		{Command: api.IfReplicaRemoved, Node: "a", Volume: "v"}:    "",
		{Command: api.IfSnapshotLocked, Volume: "v,w", Until: "x"}: "",
		{}:                           "command",
		{Command: api.IfNodeRemoved}: "node",
		{Command: api.IfNodeRemoved, Node: "a", Volume: "v"}:     "volume",
		{Command: api.IfSnapshotLocked, Volume: ",", Until: "x"}: "volume",
		{Command: api.IfSnapshotLocked, Volume: "v"}:             "until",
	} {
		err := checkWhatIf(w)
		if (err == nil) != (field == "") || err != nil && !strings.HasPrefix(err.Error(), field+":") {
			t.Errorf("%+v: %v", w, err)
		}
	}
}
