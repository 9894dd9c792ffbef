package targets

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"

	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/target"
)

// Because of NAT, a host cannot know which source address a portal sees. So it can ask the portal: it logs in to
// SourceTarget, and the refusal contains the source address as the value of SourceKey. docs/REST.md has both names,
// which never change.
const (
	SourceTarget = targetPrefix + "source:address"
	SourceKey    = "X-app.pmsapp.Source"
)

// ErrNoSource is returned if a portal has answered, but without the address.
var ErrNoSource = errors.New("the answer has no address")

// sourceResponse returns the response to a login to SourceTarget.
func sourceResponse(l target.Login) *target.Refusal {
	return &target.Refusal{Status: iscsi.LoginUnavailable, Why: "it has only asked for its address", Quiet: true,
		Keys: []iscsi.Pair{{Key: SourceKey, Value: l.Remote.Addr().WithZone("").String()}}}
}

// QuerySource returns this machine's source address as the portal (host:port) sees it, after any NAT.
func QuerySource(ctx context.Context, portal string) (netip.Addr, error) {
	c, err := new(net.Dialer).DialContext(ctx, "tcp", portal)
	if err != nil {
		return netip.Addr{}, err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	a, err := querySource(c)
	if err != nil {
		return a, fmt.Errorf("asking %s for this machine's address: %w", portal, err)
	}
	return a, nil
}

func querySource(c io.ReadWriter) (netip.Addr, error) {
	// An immediate login request that asks to go from the security stage to the next one (RFC 7143, 11.12).
	h := iscsi.BHS{0: 0x43, 1: 0x81, 8: 0x80}
	w, r := iscsi.NewWriter(c), iscsi.NewReader(c)
	text := iscsi.AppendText(nil, iscsi.Pair{Key: iscsi.KeyInitiatorName, Value: SourceTarget},
		iscsi.Pair{Key: iscsi.KeyTargetName, Value: SourceTarget}, iscsi.Pair{Key: iscsi.KeyAuthMethod, Value: "None"})
	if err := errors.Join(w.Write(&h, nil, text), w.Flush()); err != nil {
		return netip.Addr{}, err
	}
	if _, err := r.Next(); err != nil {
		return netip.Addr{}, err
	}
	text = make([]byte, r.Pending())
	if err := r.ReadData(text); err != nil {
		return netip.Addr{}, err
	}
	pairs, err := iscsi.ParseText(text)
	if err != nil {
		return netip.Addr{}, err
	}
	value, reported := iscsi.Lookup(pairs, SourceKey)
	if !reported {
		return netip.Addr{}, ErrNoSource
	}
	return netip.ParseAddr(value)
}
