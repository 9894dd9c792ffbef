package cli

import (
	"fmt"
	"io"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

type volumeScrubCmd struct {
	Volume string `arg:"" help:"The volume's name."`
	Stop   bool   `help:"Stop the running scrub."`
	Rate   int64  `help:"MiB of the volume in a second; by default scrub.rate of the leader's configuration." type:"mib-per-second" placeholder:"MIB"`
}

func (volumeScrubCmd) examples() []example {
	return []example{{line: "pmsapp volume scrub vm1"}}
}

// Help implements kong.HelpProvider.
func (volumeScrubCmd) Help() string {
	return "After a power cut, a corrupt block within some megabytes of the last writes is repaired from another " +
		"replica. If it is used earlier, and no snapshot proves it unwritten, it stays as it is, and the event " +
		"differed-after-crash names it.\n\n" +
		"If faulty RAM has caused the warning disk-failing, replace the RAM, and run pmsapp warning acknowledge " +
		"disk-failing."
}

func (cmd volumeScrubCmd) Run(e *env, c *api.Client) error {
	s, err := c.Scrub(e.ctx, cmd.Volume, api.NewScrub{Stop: cmd.Stop, Rate: cmd.Rate})
	if err != nil {
		return err
	}
	if cmd.Stop {
		return e.done("%s is not scrubbed.", cmd.Volume)
	}
	return e.show(s, func(w io.Writer) {
		fmt.Fprintf(w,
			"The scrub of %s began at %s; pmsapp volume show %s shows how far it is and what it found.\n",
			cmd.Volume,
			s.Began.Format(time.DateTime), cmd.Volume)
	})
}

// showScrub prints how far the present scrub of a volume is, and what the last one found.
func showScrub(line func(k, format string, a ...any), s *api.Scrub) {
	if s == nil {
		line("scrubbed", "never")
		return
	}
	if s.Running {
		line("scrub", "began at %s: %s of %s looked at", s.Began.Format(time.DateTime), humanize.Size(s.Done),
			humanize.Size(s.Total))
	}
	if s.Interrupted {
		line("scrub", "began at %s, and waits to resume: %s of %s looked at", s.Began.Format(time.DateTime),
			humanize.Size(s.Done), humanize.Size(s.Total))
	}
	if r := s.Last; r != nil {
		line("scrubbed", "until %s: %s read in %s; repaired %d bytes, unreadable %d, differing %d",
			r.Ended.Format(time.DateTime), humanize.Size(r.Bytes),
			seconds(r.Seconds), r.Mended, r.Unreadable, r.Differing)
	}
}
