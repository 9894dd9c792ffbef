package block

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
)

// queueDevice passes its requests to the test, which ends them.
type queueDevice chan *Request

func (queueDevice) Geometry() Geometry  { return Geometry{} }
func (d queueDevice) Submit(r *Request) { d <- r }

func TestDoWaitsForAllRequestsAlsoAfterAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		device, result := make(queueDevice, 2), make(chan error, 1)
		go func() { result <- Do(device, &Request{}, &Request{}) }()
		first, second := <-device, <-device

		second.Err = ErrMedium
		second.Done(second)
		synctest.Wait()
		if len(result) > 0 {
			t.Fatal("Do has returned while a request was in flight, want it to wait")
		}

		first.Err = ErrNoSpace
		first.Done(first)
		if err := <-result; !errors.Is(err, ErrNoSpace) {
			t.Errorf("got %v, want the error of the first request", err)
		}
	})
}

func TestMapExtentsEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	device := make(queueDevice, 1)
	if _, err := MapExtents(ctx, device, Request{Len: 512}); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want the context's error", err)
	}

	late := <-device
	late.Done(late) // This must not block.
}
