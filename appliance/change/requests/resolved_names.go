package requests

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// API calls refer to objects by name, and a name can be reused once its object is deleted. So before a call deletes an
// object, it records under its request id which object the name resolved to. A retry of the call then refers to that
// same object, and not to a newer one with the same name. The record is an empty catalog.AddEvents command, because all
// releases know that command.
//
// A record belongs to the id of a call and to the name in the call. If the same id comes with another name, the record
// does not count. The id of a record is longer than the id of any call, so that no call can be taken for a record.
//
// A deleted volume can be restored from the trash. A late retry of the call that deleted it must not delete it again.
// So a restore is recorded too, before it happens. State.Requests is in chronological order, which shows which calls
// came before the restore. For older calls the catalog marks the record of the call as done (DESIGN.md).

// RecordName records that name resolved to the object id in the API call with this request id.
func (p Proposer) RecordName(ctx context.Context, request, name string, id ids.ID) error {
	return p.commitStep(ctx, nameRecordPrefix(request, name)+id.String(), catalog.RecordCall{Object: id})
}

// nameRecordPrefix returns the prefix of the request id under which RecordName stores a resolved name. The id of the
// named object follows the prefix.
func nameRecordPrefix(request, name string) string { return Step(request, "means "+name) + "/" }

// RecordedID returns the id to which name resolved in an earlier attempt of the same call. It returns false if the call
// is new.
func RecordedID(st *catalog.State, request, name string) (ids.ID, bool) {
	if request == "" {
		return ids.ID{}, false
	}
	begins := nameRecordPrefix(request, name)
	for known := range knownRequests(st, request) {
		if rest, ok := strings.CutPrefix(known, begins); ok {
			if id, err := ids.Parse(rest); err == nil {
				return id, true
			}
		}
	}
	return ids.ID{}, false
}

// BeganAtFormerLeader is for a call that ends the leadership. It tells whether an attempt of the call has reached an
// earlier leader. Otherwise it records this attempt, unless that takes too long: a hand-over must also work when the
// leader can commit nothing.
func (p Proposer) BeganAtFormerLeader(ctx context.Context, request string) bool {
	st := p.Cluster.State()
	var epoch ids.ID
	binary.BigEndian.PutUint64(epoch[:], st.Epoch)
	if first, again := RecordedID(st, request, "the epoch"); again {
		return first != epoch
	}

	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_ = p.RecordName(ctx, request, "the epoch", epoch)

	return false
}

// restoreRecordPrefix returns the id prefix of the records that say that a volume was restored from the trash. The
// prefix is derived from a request id with a line feed. No API call has such an id, so these records cannot collide
// with those of a call.
func restoreRecordPrefix(v ids.Volume) string { return nameRecordPrefix("a restore\n", v.String()) }

// RecordRestore records that a deleted volume is about to be restored.
func (p Proposer) RecordRestore(ctx context.Context, t catalog.TrashedVolume) error {
	return p.commitStep(ctx, restoreRecord(t), catalog.RecordCall{})
}

// restoreRecord returns the request id that records a restore from the trash. The id is specific to one deletion of the
// volume.
func restoreRecord(t catalog.TrashedVolume) string {
	return restoreRecordPrefix(t.Volume.ID) + fmt.Sprintf("%032x", t.Since)
}

// WasDeletedAndRestored tells whether this call is the retry of a deletion, and somebody has restored the volume since
// the first attempt. The retry must then do nothing, even if another call has moved the volume to the trash again. A
// restore that was recorded but has failed does not count: the volume is still in the trash by the same deletion.
func WasDeletedAndRestored(st *catalog.State, request, name string) bool {
	id, again := RecordedID(st, request, name)
	if !again {
		return false
	}
	failed := ""
	if t, kept := st.InTrash(ids.Volume(id)); kept {
		failed = restoreRecord(t)
	}
	begins := nameRecordPrefix(request, name)
	call := slices.IndexFunc(st.Requests, func(r catalog.Request) bool { return strings.HasPrefix(r.ID, begins) })
	return call >= 0 && slices.ContainsFunc(st.Requests[call:], func(r catalog.Request) bool {
		return strings.HasPrefix(r.ID, restoreRecordPrefix(ids.Volume(id))) && r.ID != failed
	})
}
