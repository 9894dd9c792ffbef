package standby

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/replication/initiator"
)

// TestFormerPrimaryHoldsItsVolumesWhenItsLineComesUpLate starts the office while the promoted home is silent. A host
// that has logged in meanwhile must get no further write through.
func TestFormerPrimaryHoldsItsVolumesWhenItsLineComesUpLate(t *testing.T) {
	startsDaemons(t)
	office, home := newLocalSite(t, "office", *binary, t.TempDir()), newLocalSite(t, "home", *binary, t.TempDir())
	office.createLUN("erp", 2, 'a')
	home.copyFrom(office)

	office.killAll()
	home.run("standby promote --force --yes")
	home.Must(home.Pause(0))
	office.startAll()

	office.withLUN("erp", func(ctx context.Context, disk *initiator.Disk) {
		office.Must(disk.WriteAt(ctx, noise('b', 0, 0), 0)) // A silent standby blocks no start.

		home.Must(home.Resume(0))
		office.awaitRole(api.SiteUnconfirmed)

		ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()

		if err := disk.WriteAt(ctx, noise('c', 0, 0), 0); err == nil {
			t.Error("expected the office to take no write after it has heard of the promotion, but it took one")
		}
	})

	status, err := office.Client().Status(office.Ctx, false)
	office.Must(err)

	if !strings.Contains(status.Safety.Text, "locked out") {
		t.Errorf("expected the headline to say that hosts are locked out, got %q", status.Safety.Text)
	}

	office.run("standby confirm --yes")
	office.checkLUN("erp", 0, 1, 'b')
}
