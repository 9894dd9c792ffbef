package web

import (
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

func TestRestoreOfASiteAsksWhichRunIfTheNewestMixesInstants(t *testing.T) {
	t.Parallel()
	o := newOffice(t, testsite.Options{Binary: program.BuildForBackups(t), Nodes: 1}, 1)
	o.waitLimit = jobTimeout

	o.Run("repository add usb", t.TempDir())
	o.Run("volume create db --size 8M --replicas 1")
	o.Run("volume create log --size 8M --replicas 1")
	o.Run("backup create db log --name nightly")
	o.Run("backup create db --name noon")
	o.AwaitStatus("the end of the backups", func(s api.Status) bool { return len(s.Backups.Jobs) == 0 })

	o.Run("volume delete db --purge --yes")
	o.Run("volume delete log --yes")
	o.goesTo("#/shares")
	o.sees("Trash (1 volume)")

	o.goesTo("#/repairs/restore-all?repository=usb")
	o.sees("backed up together", "One point in time", "The newest data")
	o.look("choice of the run")

	o.picks("One point in time")
	o.sees("The run is of")
}
