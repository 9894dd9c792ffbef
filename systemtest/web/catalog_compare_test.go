package web

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

func TestComparisonOfCatalogsNamesTheFiles(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a browser")
	}

	l, address := serveDiskGuide(t)
	l.setResponse("/v1/status", strings.Replace(sampleStatus, `"nodes":[`,
		`"nodes":[{"id":"2","name":"n2","role":"storage","state":"alive","voter":true,"pools":[]},`, 1))
	l.setResponse("/v1/catalog/compare", `{"index":7,"reference":"n1","nodes":[{"name":"n1","result":"equal"},
		{"name":"n2","result":"differs"},{"name":"n3","result":"not-compared","why":"it does not answer"}],
		"differences":[{"node":"n2","volume":"vm1","only_on":"n1","parts":["exports"]},
		{"node":"n2","volume":"office","parts":["files"],"files":[{"inode":3,"path":"/<b>ghost"}],"more_files":true}]}`)
	page, _, _ := strings.Cut(address, "#")

	b := open(t)
	b.do("opening the nodes", chromedp.Navigate(page+"#/nodes"))
	b.chooses("Nodes and pools", "Compare the catalogs…")
	b.sees("The catalogs differ.", "n3 was not compared", "only n1 has vm1", "/<b>ghost", "More files may differ.")
}
