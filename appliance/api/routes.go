package api

import "net/http"

// GetStatusEndpoint asks for the state of the cluster. If local is true, the node that is asked answers with only what
// it knows itself.
var GetStatusEndpoint = declare[StatusQuery, None, Status](row{
	pattern: "GET /v1/status", at: leaderOrLocal, may: reader, names: "-",
	does:   "shows the state of the cluster, its nodes and volumes",
	client: "Status(local)",
})

var GetEventsEndpoint = adapt(row{
	pattern: "GET /v1/events", at: anywhere, may: reader, names: "-",
	does: "lists the newest events after an index",
}, eventsOf)

var RemoveNodeEndpoint = declareAction[RemoveNodeQuery, None](row{
	pattern: "DELETE /v1/nodes/{name}", at: leader, may: admin, names: "-",
	does:   "takes a node out of the cluster",
	client: "RemoveNodeWith",
	audit: []string{
		"removed the node {name}, and accepted the loss of {.accept_loss}",
		"removed the node {name}",
	},
	commands: []string{"node remove"},

	mayBeRehearsed: always, mayLoseQuorum: true,
})

var AddPoolEndpoint = post[NewPool, Pool](row{
	pattern: "POST /v1/pools", at: namedNode, may: admin, names: "-",
	does:     "makes a directory of a node a pool",
	client:   "AddPool",
	audit:    []string{"added the pool {.path} to {.node}", "added the pool {.path}"},
	commands: []string{"pool add"},
})

var TransferEndpoint = declareAction[None, Transfer](row{
	pattern: "POST /v1/leader/transfer", at: leaderAnyway, may: operator, names: "-",
	does:  "hands the leadership over",
	audit: []string{"handed the leadership over to {.to}", "handed the leadership over"},

	mayBeRehearsed: always,
})

var ShutdownClusterEndpoint = declare[None, None, Ended](row{
	pattern: "POST /v1/cluster/shutdown", at: leaderAnyway, may: admin, names: "-",
	does:     "closes all volumes and stops all nodes",
	audit:    []string{"shut the cluster down"},
	commands: []string{"cluster shutdown"},

	mayBeRehearsed: always, mayLoseQuorum: true,
})

// StatusQuery is the query of GET /v1/status.
type StatusQuery struct {
	Local bool `query:"local"` // return what the node that is asked knows itself, and do not ask the leader
}

var GetVolumesEndpoint = getBy[VolumesQuery, []Volume](row{
	pattern: "GET /v1/volumes", at: leader, may: reader, names: "?prefix",
	does: "lists the volumes, by name",
})

var GetVolumeEndpoint = declare[SessionsQuery, None, Volume](row{
	pattern: "GET /v1/volumes/{name}", at: leader, may: reader, names: "{name}",
	does: "shows a volume",
})

var CreateVolumeEndpoint = post[NewVolume, Volume](row{
	pattern: "POST /v1/volumes", at: leader, may: operator, names: "name",
	does:   "makes a volume",
	client: "CreateVolume",
	audit:  []string{"created the volume {.name}"},

	mayBeRehearsed: always,
})

var DeleteVolumeEndpoint = declare[DeleteVolumeQuery, None, Ended](row{
	pattern: "DELETE /v1/volumes/{name}", at: leader, may: operator, names: "{name}",
	does:  "deletes a volume that is not exported, or ends its exports, too",
	audit: []string{".purge=true: purged the volume {name}", "deleted the volume {name}"},

	mayBeRehearsed: always, destroysData: always,
})

var ResizeVolumeEndpoint = postTo[NewSize, Volume](row{
	pattern: "POST /v1/volumes/{name}/size", at: leader, may: operator, names: "{name}",
	does:   "makes a volume larger",
	client: "ResizeVolume",
	audit:  []string{"resized {name} to {.size}"},

	mayBeRehearsed: always,
})

var SetDurabilityEndpoint = postTo[NewDurability, Volume](row{
	pattern: "POST /v1/volumes/{name}/durability", at: leader, may: operator, names: "{name}",
	does:   "changes what the acknowledgement of a write means",
	client: "SetDurability",
	audit:  []string{"set the durability of {name} to {.durability}"},
})

// ScrubEndpoint begins a scrub of a volume, or stops the one that is running.
var ScrubEndpoint = postTo[NewScrub, Scrubbing](row{
	pattern: "POST /v1/volumes/{name}/scrub", at: leader, may: operator, names: "{name}",
	does:   "begins a scrub of all allocated data",
	client: "Scrub",
	audit:  []string{".stop=true: stopped the scrub of {name}", "started a scrub of {name}"},
})

// ResyncEndpoint starts failed resyncs of a volume again, without waiting for the next automatic attempt.
var ResyncEndpoint = actWith[Resync](row{
	pattern: "POST /v1/volumes/{name}/resync", at: leader, may: operator, names: "{name}",
	does:   "has resyncs that failed tried again now",
	client: "Resync",
	audit:  []string{"restarted the resync of {name}"},
})

// VolumesQuery is the query of GET /v1/volumes.
type VolumesQuery struct {
	Page
	SessionsQuery
}

// SessionsQuery is the query of GET /v1/volumes/NAME.
type SessionsQuery struct {
	Sessions bool `query:"sessions"` // also return which hosts are logged in; for this, all nodes are asked
}

// DeleteVolumeQuery is the query of DELETE /v1/volumes/NAME.
type DeleteVolumeQuery struct {
	Purge    bool `query:"purge"`    // the volume does not go to the trash
	Unexport bool `query:"unexport"` // first end all exports of the volume, and the sessions of the hosts that use it
}

// unknown answers requests that match no call.
func (s *Server) unknown(w http.ResponseWriter, r *http.Request) {
	s.writeJSON(w, http.StatusNotFound, envelope{Errorf(ErrNotFound, "/v1/openapi.json lists the calls",
		"there is no call %s %s", r.Method, r.URL.Path)})
}
