// Package api is the REST interface for admins and programs: its types, a server that runs on each node, and a client.
//
// Every call is HTTPS with a certificate signed by the cluster's CA, and carries a token: the admin token, which
// pmsapp init makes, or the token of a user or a program, which has a role (package users). A token contains the
// digest of the CA's certificate, so that a client needs nothing but the token and an address.
//
// Any node accepts any call. A follower forwards two kinds of calls to the leader, over the inter-node channel
// (ServerNode.Forward): those that change something, and those that only the leader can answer. A call is forwarded at
// most once: the node that it is forwarded to answers it. A call that changes something carries a request id, which
// makes it idempotent: a retry with the same id has no further effect.
//
// Each call is declared once, as an endpoint with its route, its role and its audit text (endpoint.go). Client sends it
// by that declaration, and the subject that answers it binds a handler to it. The server's routes, the OpenAPI document
// and the manual's list of calls are made from the declarations, too.
//
// Package hints adapts the hint of an error to the caller who reads it. Package clientgen generates most methods of
// Client from the endpoints.
//
// Programs may rely on Client, on its methods and on their types: later versions only add to them. The package builds
// for Linux, macOS and Windows. Server, Binding, Input, and the names that begin with Server or end with Endpoint are
// internal to the daemon, and so are all other packages of this module. They may change in any version.
package api
