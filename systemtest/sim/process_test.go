package sim

import (
	"context"
	"log/slog"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/distant"
)

// TestOneProcess: the first order of a channel comes late, when the server's process has been started again. The new
// process takes none of its tasks, because its predecessor may have served under the same term. The simulation cannot
// show this: there an order is lost with the process that it is for.
func TestOneProcess(t *testing.T) {
	leader := ids.Node(ids.New())
	start := func() *distant.Server {
		s := distant.NewServer(distant.ServerConfig{Log: slog.New(slog.DiscardHandler),
			Call: func(context.Context, ids.Node, distant.News, *distant.Reply) error { return nil }})
		t.Cleanup(func() { s.Close(nil) })
		return s
	}
	former := start()
	o := distant.Order{Channel: distant.Channel{Opener: ids.New(), Number: 1}}
	who, err := former.Handle(t.Context(), leader, o)
	if err != nil {
		t.Fatal(err)
	}
	o.Server, o.First, o.Tasks = who.Server, 1, []distant.Task{{}}
	if a, err := former.Handle(t.Context(), leader, o); err != nil || a.Taken != 1 {
		t.Fatalf("the process that the order is for answers %+v, %v", a, err)
	}
	if a, err := start().Handle(t.Context(), leader, o); err != nil || !a.Unknown || a.Taken != 0 {
		t.Fatalf("the next process answers %+v, %v", a, err)
	}
}
