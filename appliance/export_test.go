package appliance

import (
	"log/slog"
	"maps"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/hosts/shares"
	"github.com/pmsapp/pmsapp/appliance/storage/diskencryption"
)

// ConnectWitness connects the subjects and the extensions of a witness that does not run. It returns what they have
// registered, and the names of all calls of other nodes that the node answers.
func ConnectWitness(t *testing.T, extend func(Core) Extensions) (registry *subject.Registry, methods []string) {
	n := &node{log: slog.New(slog.DiscardHandler), cfg: config.Config{State: t.TempDir()}, id: identity{witness: true},
		encryption: &diskencryption.Local{}, shares: &shares.Server{}, events: &events.Log{}, extend: extend}
	n.connectSubjects()
	t.Cleanup(func() { n.fileRestore.Close() })

	return &n.registry, slices.AppendSeq(slices.Collect(maps.Keys(n.rpcHandlers())), maps.Keys(n.subjectRPC))
}

// Queries returns the calls between nodes that may reuse streams.
func Queries() []string { return queries() }
