package api

import (
	"context"
	"net/http"
)

// shareAuditTexts is like auditTexts, for the calls that do something else if the volume in their path is a share.
func shareAuditTexts() map[string][]string {
	return map[string][]string{
		"POST /v1/volumes/{name}/snapshots/{snapshot}/restore": {
			".dry_run=true: asked what restoring {name} from snapshot {snapshot} would change",
			"restored {.path} in {name} from snapshot {snapshot}",
			".discard_current=true: rolled back {name} to snapshot {snapshot}, and discarded all that was newer",
			"restored the files of {name} from snapshot {snapshot} to {.to}",
			".delete=true: restored the files of {name} from snapshot {snapshot}, and deleted newer files",
			"restored the files of {name} from snapshot {snapshot}"},
	}
}

// textsIfShare returns the call's line of shareAuditTexts if its volume is a share.
func (s *Server) textsIfShare(ctx context.Context, c call, r *http.Request) []string {
	texts := shareAuditTexts()[c.pattern]
	if texts == nil {
		return nil
	}

	if v, err := s.backend.Volume(ctx, r.PathValue("name")); err != nil || !v.Share {
		return nil
	}

	return texts
}
