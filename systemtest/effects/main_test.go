package effects

import (
	"testing"

	"github.com/pmsapp/pmsapp/internal/optin"
)

func TestMain(m *testing.M) {
	optin.Package()
	m.Run()
}
