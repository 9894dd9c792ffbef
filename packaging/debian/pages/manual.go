package pages

import (
	"fmt"
	"strings"
	"time"

	"github.com/alecthomas/kong"
)

// Program returns the manual page of the command line, pmsapp(1), in the language of man(7).
func Program(app *kong.Application, release string, date time.Time) string {
	var b strings.Builder
	writeHeader(&b, "PMSAPP", 1, release, date)
	b.WriteString(".SH NAME\npmsapp \\- shared storage from the local disks of hypervisor hosts\n")
	b.WriteString(".SH SYNOPSIS\n.B pmsapp\n.I command\n[\\fIoption\\fR ...]\n")
	b.WriteString(".SH DESCRIPTION\nThe program is a node of a cluster (\\fBpmsapp serve\\fR, which the service " +
		"runs), and the tool to administer one. On a node's own machine commands need no more than the right to read " +
		"its state directory.\n")
	all := commands(app)
	b.WriteString(".SH OPTIONS\nOf every command:\n")
	writeOptions(&b, all[0].flags)
	b.WriteString(".SH COMMANDS\n")
	for _, c := range all[1:] {
		if len(c.subs) > 0 {
			fmt.Fprintf(&b, ".SS \"%s\"\n%s\n", roff("pmsapp"+c.path+" ..."), roffLine(c.help))
			continue
		}
		fmt.Fprintf(&b, ".SS \"%s\"\n%s\n", roff(c.usage), roffLine(c.help))
		for _, a := range c.args {
			fmt.Fprintf(&b, ".TP\n.I %s\n%s\n", roff(a.name), roffLine(a.help))
		}
		writeOptions(&b, c.flags)
		writeParagraphs(&b, c.detail)
	}
	b.WriteString(".SH EXIT STATUS\n0: done. 1: the command was not carried out, or not to its end. 2: the call " +
		"makes no sense as it is, and nothing was tried.\n")
	b.WriteString(".SH FILES\n.TP\n.I /etc/pmsapp/pmsapp.toml\nThe node's configuration.\n" +
		".TP\n.I /var/lib/pmsapp\nThe catalog, the node's keys and its tokens.\n")
	b.WriteString(".SH SEE ALSO\n.BR pmsapp.toml (5)\n")
	return b.String()
}

// Configuration returns the manual page of the configuration, pmsapp.toml(5). It contains the documented example file.
func Configuration(example, release string, date time.Time) string {
	var b strings.Builder
	writeHeader(&b, "PMSAPP.TOML", 5, release, date)
	b.WriteString(".SH NAME\npmsapp.toml \\- configuration of a pmsApp node\n.SH DESCRIPTION\n" +
		"The file \\fI/etc/pmsapp/pmsapp.toml\\fR. \\fBsystemctl reload pmsapp\\fR has the node read what it can " +
		"change while it runs: log.level, [scrub], [resync] and [timeouts] but not timeouts.cluster.\n.PP\n.nf\n")
	for l := range strings.Lines(example) {
		b.WriteString(roffLine(strings.TrimRight(l, "\n")) + "\n")
	}
	b.WriteString(".fi\n.SH SEE ALSO\n.BR pmsapp (1)\n")
	return b.String()
}

func writeHeader(b *strings.Builder, name string, section int, release string, date time.Time) {
	fmt.Fprintf(b, ".TH %s %d \"%s\" \"pmsApp %s\"\n.ad l\n.nh\n", name, section, date.UTC().Format(time.DateOnly),
		roff(release))
}

func writeOptions(b *strings.Builder, flags []flag) {
	for _, f := range flags {
		fmt.Fprintf(b, ".TP\n\\fB%s\\fR", roff(f.name))
		if f.takes {
			fmt.Fprintf(b, "=\\fI%s\\fR", roff(f.value))
		}
		fmt.Fprintf(b, "\n%s\n", roffLine(f.help))
	}
}

// writeParagraphs writes the detail of a command.
func writeParagraphs(b *strings.Builder, detail string) {
	for p := range strings.SplitSeq(detail, "\n\n") {
		if examples, ok := strings.CutPrefix(p, "\t"); ok {
			for example := range strings.SplitSeq(examples, "\n\t") {
				fmt.Fprintf(b, ".RS\n\\fB%s\\fR\n.RE\n", roff(example))
			}
		} else if p != "" {
			fmt.Fprintf(b, ".PP\n%s\n", roffLine(strings.Join(strings.Fields(p), " ")))
		}
	}
}

// roff escapes a text that is a part of a line, so that roff prints it unchanged.
func roff(s string) string {
	return strings.NewReplacer(`\`, `\e`, "-", `\-`, `"`, `\(dq`, "'", `\(aq`, "^", `\(ha`, "~", `\(ti`,
		"`", `\(ga`).Replace(s)
}

// roffLine escapes a text that is a whole line. An empty line stays an empty line.
func roffLine(s string) string {
	if s = roff(s); s == "" || strings.HasPrefix(s, ".") {
		return `\&` + s
	}
	return s
}
