package recovery

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/agedsite"
)

// trial is one run of a procedure. Its steps call the checker.
type trial struct {
	*agedsite.Site
	fault secondFault
	// diverged has the names of the datasets that hosts do not see any more, by volume.
	diverged map[string]string
	// wasInterrupted is set when the procedure has come to the place of its second fault.
	wasInterrupted bool
	// isTargetUntrusted says that nothing proves which blocks of the stale replica are current. It then keeps a block
	// that the source has lost, but does not repair it.
	isTargetUntrusted bool
	// afterOutage is what the admin has to do when nodes start again after the second fault. It may be nil.
	afterOutage func()
}

func newTrial(t *testing.T, row row) *trial {
	r := &trial{Site: agedsite.New(t, row.procedure.site), fault: row.fault, diverged: map[string]string{}}

	// At full speed a copy between such small pools would have no middle.
	r.Run("resync limit 1")

	if r.fault == unreadableBlock {
		r.WaitClean(agedsite.ArchiveVolume)
	}

	// The site has aged within seconds, in which a busy pool may not have saved the share's tree. A backup does that.
	for _, node := range []int{node1, node2} {
		_, err := r.Try(node, "catalog backup %s", filepath.Join(t.TempDir(), "catalog"))
		r.Must(err)
	}

	r.keepCatalogSheet()

	return r
}

// keepCatalogSheet confirms the recovery sheet for the catalog, and returns a file with it.
func (r *trial) keepCatalogSheet() string {
	sheet, err := r.Client().CatalogSheet(r.Ctx, api.AskCatalogSheet{})
	r.Must(err)
	r.Must(r.Client().ConfirmCatalogSheet(r.Ctx, sheet.Key))

	file := filepath.Join(r.T.TempDir(), "sheet")
	r.Must(os.WriteFile(file, []byte(strings.Join(sheet.Lines, "\n")), 0o600))

	return file
}

// step logs what has just been done, and checks that it has destroyed no last copy.
func (r *trial) step(what string) agedsite.Survey {
	r.T.Helper()
	r.T.Log(time.Now().Format(time.TimeOnly), what)

	return r.Check(what)
}

// admin types a command of the manual at the console.
func (r *trial) admin(format string, args ...any) {
	r.T.Helper()

	r.Run(format, args...)
	r.step("pmsapp " + fmt.Sprintf(format, args...))
}

// consentOption matches the option that a command proposes when it refuses to give up unreadable blocks.
var consentOption = regexp.MustCompile(`--accept-loss [\w.-]+:blocks:[\w.:,-]*\w`)

// adminInBackground types a command that waits for work which the leader finishes by itself. A second fault may make
// the command fail, so the caller waits for its effect.
func (r *trial) adminInBackground(format string, args ...any) {
	line := fmt.Sprintf(format, args...)
	console := r.Console

	var running sync.WaitGroup
	r.T.Cleanup(running.Wait)

	running.Go(func() {
		out, err := r.Command(r.Ctx, console, line).CombinedOutput()

		// The old disk may have the blocks that turn out to be unreadable, but the admin knows that it is dead.
		for err != nil && r.fault == unreadableBlock && consentOption.Match(out) {
			out, err = r.Command(r.Ctx, console, line+" "+string(consentOption.Find(out))).CombinedOutput()
		}

		switch {
		case err == nil || r.Ctx.Err() != nil:
		case r.fault == noFault:
			r.T.Errorf("expected pmsapp %s to succeed, got %v:\n%s", line, err, out)
		default:
			r.T.Logf("pmsapp %s: %v:\n%s", line, err, out)
		}
	})
}

// makeFreeSpace is for procedures that would bring the fuller pool to its reserve, and so cost scheduled snapshots.
func (r *trial) makeFreeSpace() {
	r.T.Helper()
	r.Must(r.Discard(agedsite.ArchiveVolume, 32*agedsite.MiB, 16*agedsite.MiB))
}

// missedBytes is how much writeOn changes at the beginning of the archive.
const missedBytes = 3 * agedsite.MiB

// writeOn changes LUNs, so that an absent replica falls behind.
func (r *trial) writeOn() {
	r.T.Helper()

	r.WaitGuest()
	r.Must(r.Write(agedsite.ArchiveVolume, 0, missedBytes))
	r.Must(r.Write(agedsite.CloneVolume, 0, 2*agedsite.BlockSize))
}

// writtenVolumes are the volumes that writeOn changes.
var writtenVolumes = []string{agedsite.GuestVolume, agedsite.ArchiveVolume, agedsite.CloneVolume}

const missedSnapshot = "meanwhile"

// workOn is like writeOn, and also changes the share, and makes a snapshot that an absent replica lacks.
func (r *trial) workOn() {
	r.T.Helper()

	r.WaitGuest()
	r.Snapshot(agedsite.GuestVolume, missedSnapshot)
	r.writeOn()
	r.Must(r.WriteFile(agedsite.Share, "meanwhile", 0, 4*agedsite.BlockSize))
}

// diverge stops the guest, and tells the checker that the written volumes go on from an earlier moment. It returns the
// contents that have to be rescued, by volume.
func (r *trial) diverge(from agedsite.Moment) agedsite.Moment {
	r.StopGuest()
	r.isTargetUntrusted = true

	abandoned := agedsite.Moment{}
	for _, volume := range writtenVolumes {
		r.diverged[volume] = r.Diverge(volume, from)
		abandoned[volume] = r.Content(r.diverged[volume])
	}

	return abandoned
}

// expectRescued expects each content in a snapshot rescued-ID, and returns the snapshots' names by volume.
func (r *trial) expectRescued(contents agedsite.Moment) map[string]string {
	r.T.Helper()
	r.WaitHealthy()
	r.step("the resync")

	names := map[string]string{}
	for volume, content := range contents {
		rescued, err := r.Client().Snapshots(r.Ctx, volume, api.Page{Prefix: "rescued-"})
		if err != nil || len(rescued) != 1 {
			r.T.Fatalf("expected one rescued snapshot of %s, got %+v, %v", volume, rescued, err)
		}

		names[volume] = rescued[0].Name
		r.Expect(volume+"@"+rescued[0].Name, content)
	}

	return names
}

// forceRecommended forces a volume to the replica that `volume force` recommends.
func (r *trial) forceRecommended(volume string) {
	r.T.Helper()

	var node string
	r.Retry("a recommended replica of "+volume, func(ctx context.Context) error {
		list, err := r.Client().ForceVolume(ctx, volume, api.Force{})
		for _, candidate := range list.Replicas {
			if candidate.Recommended {
				node = candidate.Node
				return nil
			}
		}

		return errors.Join(err, fmt.Errorf("the list is %+v", list))
	})

	r.Run("volume force %s --replica %s --yes", volume, node)
	if volume == agedsite.Share {
		// workOn may have written this file just before a power cut. All other files have to be proved.
		r.Run("share accept-files %s /meanwhile", volume)
	}
	r.step("the force of " + volume)
}

// forceUnlessServed forces a volume to a reverted replica. If the lost writes are too recent for the progress mark, the
// volume is served without that.
func (r *trial) forceUnlessServed(volume, node string) {
	r.T.Helper()

	r.Retry("the force of "+volume, func(ctx context.Context) error {
		v, err := r.Client().Volume(ctx, volume)
		if err == nil && !v.Served {
			_, err = r.Try(r.Console, "volume force %s --replica %s --yes", volume, node)
		}

		return err
	})
	r.step("the force of " + volume)
}

// expectRecovered expects a healthy site that serves everything, also from its trash, and has two copies of it.
func (r *trial) expectRecovered() {
	r.T.Helper()

	if !r.wasInterrupted {
		r.T.Fatal("expected the procedure to have a place for its second fault, but it has none")
	}

	r.restoreFromTrash()
	r.WaitHealthy()
	r.WaitGuest()
	r.step("the end of the procedure")

	if r.fault == unreadableBlock {
		r.admin("volume scrub %s", agedsite.ArchiveVolume) // Nothing else has to come across a bad sector.
	}

	r.Verify()
	r.CheckRevoked()

	r.Retry("two copies of each block", func(context.Context) error {
		single := r.SurveyInPlace().FewerThan(2)
		if len(single) > 0 {
			return fmt.Errorf("there are fewer of %v", single)
		}

		return nil
	})
}

func (r *trial) restoreFromTrash() {
	r.T.Helper()

	volume := r.RestoreFromTrash(agedsite.TrashedVolume)
	if volume.Restored {
		r.forceRecommended(volume.Name)
	}
	r.Export(volume.Name)
}
