package api

import "net/http"

// OnlyReads tells whether a forwarded call changes nothing, so that it may reuse a stream to the node that answers.
func (c Call) OnlyReads() bool { return c.Method == http.MethodGet }
