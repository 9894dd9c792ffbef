package api

import (
	"context"
	"io"
	"net/http"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file has the calls that a standby site makes to its primary. Neither side trusts the other.

// StandbyFormat is the version of these calls. A standby stops its runs if the primary has a newer one.
const StandbyFormat = 1

// standbyRole is the role of the tokens of a standby site. It may make only the calls of this file.
const standbyRole = "standby"

// InvitationClaim is the body of POST /v1/standby/claim, which is made with the token of the invitation.
type InvitationClaim struct {
	Cluster ids.Cluster `json:"cluster"`
	Name    string      `json:"name"`
	Digest  []byte      `json:"sha256"` // of the token with which the standby makes all further calls
	DryRun  bool        `json:"dry_run,omitempty"`
}

// InvitationTerms is the answer to POST /v1/standby/claim.
type InvitationTerms struct {
	Format       int         `json:"format"`
	Cluster      ids.Cluster `json:"cluster"`
	Name         string      `json:"name"`
	EverySeconds int64       `json:"every_seconds"`
	Patterns     []string    `json:"patterns"`
	Encrypted    bool        `json:"encrypted,omitempty"`
	Prefixes     []string    `json:"prefixes,omitempty"` // of the Proxmox storages
	Volumes      []CutVolume `json:"volumes"`            // without snapshots
}

// CutRequest is the body of POST /v1/standby/points.
type CutRequest struct {
	Keep []ids.ID `json:"keep"`           // the snapshots of earlier cuts that the standby still needs
	Site string   `json:"site,omitempty"` // Cut.SiteDigest of the site.json that it has
}

// Cut is the answer to POST /v1/standby/points: snapshots of the paired volumes at one instant. Until the interval of
// the invitation is over, the answer is the same cut again.
type Cut struct {
	Format     int         `json:"format"`
	ID         ids.ID      `json:"id"`
	Time       time.Time   `json:"time"`
	Demotion   ids.ID      `json:"demotion,omitzero"` // the present demotion, if the cut began after it
	SiteDigest string      `json:"site_sha256"`
	Site       []byte      `json:"site,omitempty"` // site.json, compressed by DEFLATE; absent: the standby has it
	Volumes    []CutVolume `json:"volumes"`
}

// CutVolume is a paired volume. Sizes are in bytes.
type CutVolume struct {
	ID      ids.Volume `json:"id"`
	Name    string     `json:"name"`
	Share   bool       `json:"share,omitempty"`
	Logical int        `json:"logical_block"`
	Size    int64      `json:"size"`
	Used    int64      `json:"used,omitempty"`
	Group   int        `json:"group"` // the same for the disks of one guest
	// Changed is about how many bytes were written since the standby's newest whole point. Only a check has it.
	Changed int64 `json:"changed,omitempty"`
	// Template is set for a linked clone. It is another volume that has about Shared of the bytes in Used.
	Template ids.Volume `json:"template,omitzero"`
	Shared   int64      `json:"shared,omitempty"`
	// Snapshot is absent if the cut has left the volume out, and Why is then the reason.
	Snapshot ids.ID      `json:"snapshot,omitzero"`
	Why      string      `json:"why,omitempty"`
	Lineage  ids.Lineage `json:"lineage,omitzero"`
	Files    *CutFiles   `json:"files,omitempty"`
	Common   *CutCommon  `json:"common,omitempty"`
}

// CutFiles says where the snapshot of a share has its file tree.
type CutFiles struct {
	Parts []Range `json:"parts"` // in the order of the tree's image
	Clock int64   `json:"clock"` // the time of the files that were being written, in ns since 1970
}

// CutCommon is a snapshot of the primary that was copied from the site which is the standby now.
type CutCommon struct {
	Snapshot ids.ID      `json:"snapshot"`
	Origin   ids.ID      `json:"origin"`  // the snapshot at that site
	Lineage  ids.Lineage `json:"lineage"` // of the volume at that site
}

// ChangesRequest is the body of POST /v1/standby/changes. The answer is a stream (docs/dev/FORMATS.md) that makes the
// bytes from Offset to End those of a snapshot. Only the leader answers; other nodes refuse with no-leader.
type ChangesRequest struct {
	Volume   ids.Volume `json:"volume"`
	Snapshot ids.ID     `json:"snapshot"`
	Offset   int64      `json:"offset"`
	End      int64      `json:"end"`
	// Base is the snapshot that the standby has, except in the ranges Again.
	Base  ids.ID  `json:"base,omitzero"`
	Again []Range `json:"again,omitempty"`
	// Hashes describes what the standby has if there is no base: for each piece of 256 KiB that is not zeros, its
	// number (4 bytes, big endian) and its SHA-256, in ascending order.
	Hashes []byte `json:"hashes,omitempty"`
}

// SiteReport is the body of POST /v1/standby/report.
type SiteReport struct {
	// Kind is "state" for the fields Point, Whole and Trouble, "switch" for the others, "promoted" after a forced
	// promotion, "check" for Check and Obstacles, or "ask" or "describe", which change nothing.
	Kind      string         `json:"kind"`
	Point     time.Time      `json:"point,omitzero"`
	Whole     time.Time      `json:"whole,omitzero"`
	Trouble   string         `json:"trouble,omitempty"`
	Demotion  ids.ID         `json:"demotion,omitzero"`
	Cut       ids.ID         `json:"cut,omitzero"`
	Addresses []string       `json:"addresses,omitempty"` // at which the caller will be the primary
	Token     string         `json:"token,omitempty"`     // for the calls to these addresses
	Check     ids.ID         `json:"check,omitzero"`      // WantedCheck.ID
	Obstacles []SiteObstacle `json:"obstacles,omitempty"`
}

// The values of SiteReport.Kind.
const (
	ReportState    = "state"
	ReportSwitch   = "switch"
	ReportPromoted = "promoted"
	ReportAsk      = "ask"
	ReportCheck    = "check"
	ReportDescribe = "describe"
)

// SiteAnswer is the answer to POST /v1/standby/report.
type SiteAnswer struct {
	Serving  bool `json:"serving,omitempty"`  // hosts can use paired volumes
	Demoted  bool `json:"demoted,omitempty"`  // a switch is possible
	Switched bool `json:"switched,omitempty"` // this site has become the caller's standby
	// Refused says why the switch has not happened, and never will. An error says nothing about the switch.
	Refused string `json:"refused,omitempty"`
	// TakesChecks says that this site knows reports of the kind "check", and Check that it wants one now.
	TakesChecks bool         `json:"takes_checks,omitempty"`
	Check       *WantedCheck `json:"check,omitempty"`
	// Site answers a report of the kind "describe". It is the present site.json, compressed by DEFLATE. The pointer
	// keeps the type comparable.
	Site *[]byte `json:"site,omitempty"`
}

// WantedCheck asks the standby whether it could take over. Its fields are set only before a demotion.
type WantedCheck struct {
	ID      ids.ID      `json:"id,omitzero"`
	Volumes []CutVolume `json:"volumes,omitempty"` // with their ids, names, and used and changed bytes
}

var ClaimInvitationEndpoint = post[InvitationClaim, InvitationTerms](row{
	pattern: "POST /v1/standby/claim", at: leader, may: standbySite, names: "-",
	does: "binds an invitation to the site that calls, and says what it covers",
})

var CutForStandbyEndpoint = post[CutRequest, Cut](row{
	pattern: "POST /v1/standby/points", at: leader, may: standbySite, names: "-",
	does: "makes snapshots of the paired volumes for the standby, and describes them",
})

var ReportToPrimaryEndpoint = post[SiteReport, SiteAnswer](row{
	pattern: "POST /v1/standby/report", at: leader, may: standbySite, names: "-",
	does: "takes the standby's report of a recovery point, a switch or a forced promotion",
})

var StandbyChangesEndpoint = stream[None, ChangesRequest](row{
	pattern: "POST /v1/standby/changes", at: anywhere, may: standbySite, names: "-",
	does: "streams what the standby lacks of a snapshot",
}, "application/octet-stream", (*Server).sendChanges)

// stalledStream is how long the standby may leave the stream unread.
const stalledStream = 5 * time.Minute

// changesSender writes a stream of changes to w. If it refuses the request, it writes nothing.
type changesSender func(ctx context.Context, r ChangesRequest, w io.Writer) error

// sendChanges answers POST /v1/standby/changes.
func (s *Server) sendChanges(w http.ResponseWriter, r *http.Request, send changesSender) {
	var q ChangesRequest
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody))
	out := &streamWriter{w: w}
	switch {
	case err != nil:
		err = Errorf(ErrInvalid, "", "reading the body: %v", err)
	case !s.node.Leading():
		Refuse(w, Errorf(ErrNoLeader, "give the standby the address of each node", "this node does not lead"))
		return
	default:
		if err = decode(body, &q); err == nil {
			err = send(r.Context(), q, out)
		}
	}
	if err != nil && out.begun {
		panic(http.ErrAbortHandler)
	} else if err != nil {
		s.fail(w, r, err)
	}
	_ = http.NewResponseController(w).SetWriteDeadline(time.Time{}) // the connection serves further calls
}

// streamWriter sends each write at once, and gives up on a client that stops reading.
type streamWriter struct {
	w     http.ResponseWriter
	begun bool
}

func (s *streamWriter) Write(b []byte) (int, error) {
	if !s.begun {
		s.begun = true
		s.w.Header().Set("Content-Type", "application/octet-stream")
		s.w.Header().Set("Cache-Control", "no-store")
	}
	c := http.NewResponseController(s.w)
	_ = c.SetWriteDeadline(time.Now().Add(stalledStream)) // a writer without deadlines still works
	n, err := s.w.Write(b)
	_ = c.Flush() // the next write reports a broken connection
	return n, err
}
