package csi

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/plugin/csi/csitest"
)

// olderMkfs refuses some options, and keeps the arguments of the last call.
type olderMkfs struct {
	*csitest.Host
	unknown, last []string
}

func (h *olderMkfs) Run(ctx context.Context, _ string, args ...string) (string, error) {
	h.last = args
	if slices.ContainsFunc(args, func(arg string) bool { return slices.Contains(h.unknown, arg) }) {
		return Host{}.Run(ctx, "false")
	}

	return "", nil
}

func TestNewFileSystemLacksTheNewFeaturesThatItsMkfsKnows(t *testing.T) {
	for _, c := range []struct{ kind, unknown, want string }{
		{"ext4", "", "-F -m 0 -E nodiscard -O ^orphan_file /dev/sdz"},
		{"ext4", "^orphan_file", "-F -m 0 -E nodiscard /dev/sdz"},
		{"xfs", "", "-f -K -i nrext64=0 -i exchange=0 -n parent=0 -m metadir=0 /dev/sdz"},
		{"xfs", "exchange=0 parent=0 metadir=0", "-f -K -i nrext64=0 /dev/sdz"},
	} {
		n, h := newHost(t, &disk{})
		mkfs := &olderMkfs{Host: h, unknown: strings.Fields(c.unknown)}
		n.system = mkfs

		err := n.makeFileSystem(t.Context(), "/dev/sdz", c.kind)
		if got := strings.Join(mkfs.last, " "); err != nil || got != c.want {
			t.Errorf("%s without %q: expected %q, got %q and %v", c.kind, c.unknown, c.want, got, err)
		}
	}
}
