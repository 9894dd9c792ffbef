package sitefile

import (
	"fmt"
	"os"
	"regexp"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestExampleOfTheManualSetsUpANewCluster(t *testing.T) {
	page, err := os.ReadFile("../../../docs/SITEFILE.md")
	if err != nil {
		t.Fatal(err)
	}

	example := regexp.MustCompile(`(?m)^    format: 1\n(    .*\n)*`).Find(page)
	newCluster := describe(mustRead(t, "nodes: {node1: {room: none}}"))

	plan, err := mustRead(t, string(example)).Compare(newCluster, func(_, file string) (string, error) {
		return "content of " + file, nil
	})
	if err != nil {
		t.Fatalf("expected a plan, got %v for:\n%s", err, example)
	}

	var got []string
	for _, s := range plan.Steps {
		got = append(got, fmt.Sprint(s.Result, " ", s.Kind, " ", s.Name))
	}

	want := []string{
		"changed node node1",
		"created address-group rack: esx1",
		"created host esx1",
		"created volume vm1",
		"created volume vm2",
		"created export vm1",
		"created map vm2: esx1",
		"created share docs",
		"created share-rule docs: 192.0.2.0/24",
		"created schedule nightly",
		"created user anna",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("expected a step for each object of the example (-want +got):\n%s", diff)
	}
}
