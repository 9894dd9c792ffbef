package block

import (
	"context"
	"sync"
)

// Do submits requests to a device all at once, and waits for the end of each. It sets their field Done. The result is
// the error of the first request in the list that has failed. Do takes no context, because the device uses the
// requests' buffers until they have ended.
func Do(device Device, requests ...*Request) error {
	return DoEach(device, requests, func(*Request) {})
}

// DoEach is like Do, and calls ended for each request as the device calls Request.Done.
func DoEach(device Device, requests []*Request, ended func(*Request)) error {
	var pending sync.WaitGroup
	pending.Add(len(requests))

	done := func(r *Request) {
		ended(r)
		pending.Done()
	}
	for _, r := range requests {
		r.Done = done
		device.Submit(r)
	}
	pending.Wait()

	for _, r := range requests {
		if r.Err != nil {
			return r.Err
		}
	}

	return nil
}

// MapExtents submits a request with the operation Map, and returns its Extents. Such a request has no buffer, so the
// wait can end with the context. The device then keeps the request until it has ended.
func MapExtents(ctx context.Context, device Device, request Request) ([]Extent, error) {
	ended := make(chan struct{})
	request.Op = Map
	request.Done = func(*Request) { close(ended) }
	device.Submit(&request)

	select {
	case <-ended:
		return request.Extents, request.Err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}
