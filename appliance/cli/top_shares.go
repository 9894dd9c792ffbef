package cli

import (
	"fmt"
	"io"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// withShareLoads adds the busiest clients and files to the rates of their shares.
func withShareLoads(all []rate, shares []api.ShareLoad) []rate {
	for _, s := range shares {
		i := slices.IndexFunc(all, func(r rate) bool { return r.Volume == s.Share })
		if i < 0 { // Its clients have not reached the disks yet.
			i, all = len(all), append(all, rate{Volume: s.Share})
		}

		all[i].Clients, all[i].Files = s.Clients, s.Files
	}

	return all
}

// shareLoadTables prints a table of clients and one of files. Each has at most limit rows, which the shares divide
// among themselves.
func shareLoadTables(w io.Writer, all []rate, limit int) {
	shares := slices.DeleteFunc(slices.Clone(all), func(r rate) bool { return len(r.Clients) == 0 })
	shares = shares[:min(len(shares), max(limit, 0))]

	var clients, files [][]string
	for _, s := range shares {
		perShare := limit / len(shares)

		for _, c := range s.Clients[:min(len(s.Clients), perShare)] {
			clients = append(clients, append(nfsRateCells(s.Volume, c.NFSRates), formatRate(c.OtherCalls), c.Client))
		}

		for _, f := range s.Files[:min(len(s.Files), perShare)] {
			files = append(files, append(nfsRateCells(s.Volume, f.NFSRates), f.File))
		}
	}

	shareLoadTable(w, clients, "OTHER/S", "CLIENT")
	shareLoadTable(w, files, "FILE")
}

func nfsRateCells(share string, r api.NFSRates) []string {
	return []string{share, formatRate(r.Reads), formatRate(r.Writes), formatMiBRate(r.ReadBytes),
		formatMiBRate(r.WrittenBytes)}
}

func shareLoadTable(w io.Writer, rows [][]string, lastHeads ...string) {
	if len(rows) == 0 {
		return
	}

	fmt.Fprintln(w)
	row(w, append([]string{"SHARE", "READS/S", "WRITES/S", "READ MIB/S", "WRITTEN MIB/S"}, lastHeads...)...)

	for _, cells := range rows {
		row(w, cells...)
	}
}
