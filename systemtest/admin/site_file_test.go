package admin

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

func TestFileOfOneSiteAppliesToAnother(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons")
	}

	bin := program.Build(t)
	first := testsite.New(t, testsite.Options{Binary: bin, Nodes: 3, Witness: true})
	second := testsite.New(t, testsite.Options{Binary: bin, Nodes: 1})

	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer receiver.Close()

	setup := func(e *testscript.Env) error {
		e.Setenv("PATH", filepath.Dir(bin)+":"+os.Getenv("PATH"))
		e.Setenv("PMSAPP_CONFIG", first.Nodes[0].File)
		e.Setenv("SECOND", second.Nodes[0].File)
		e.Setenv("RECEIVER", receiver.URL)

		for _, name := range []string{"site.yaml", "secrets/hook"} {
			file := filepath.Join(e.WorkDir, name)

			text, err := os.ReadFile(file)
			if err != nil {
				return err
			}

			if err := os.WriteFile(file, []byte(os.Expand(string(text), e.Getenv)), 0o600); err != nil {
				return err
			}
		}

		return nil
	}

	testscript.RunT(serialTest{t}, testscript.Params{Files: []string{"testdata/site_file.txtar"}, Setup: setup})
}
