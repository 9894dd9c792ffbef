package humanize

import "testing"

func TestWords(t *testing.T) {
	all := []string{"a", "b", "c", "d", "e"}
	for _, c := range []struct{ got, want string }{
		{Names(all[:1]), "a"},
		{Names(all[:3]), "a, b and c"},
		{Names(all), "a, b, c and 2 more"},
		{Abridged(all[:1], 9), "a and 8 more"},
		{Abridged(all[:4], 4), "a, b, c and d"},
		{Listed(all, "or"), "a, b, c, d or e"},
		{Plural(all[:1], "is", "are"), "is"},
		{Plural(all, "is", "are"), "are"},
		{Capital("pool /p"), "Pool /p"},
		{Bytes(10<<30 - 1), "10239 MiB"},
		{Bytes(10 << 30), "10.0 GiB"},
		{Word("/srv/pool_1"), "/srv/pool_1"},
		{Word("iqn.1998-01.com.vmware:a"), "iqn.1998-01.com.vmware:a"},
		{Word("/my disks/$p"), "'/my disks/$p'"},
		{Word("o'brien; ops"), `'o'\''brien; ops'`},
		{Word(""), "''"},
		{FewBytes(0), "0 MiB"},
		{FewBytes(1), "less than 1 MiB"},
	} {
		if c.got != c.want {
			t.Errorf("%q, not %q", c.got, c.want)
		}
	}
}
