package users

import (
	"regexp"

	"github.com/pmsapp/pmsapp/internal/fault"
)

// nameForm admits the login names that companies use, such as first.last and email addresses.
var nameForm = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9._@-]{0,61}[A-Za-z0-9])?$`)

// errName is returned for a name that no user can have.
var errName = fault.In("name", fault.New(fault.Invalid, "the name", ""))

// CheckName returns an error if no user can have this name.
func CheckName(name string) error {
	if nameForm.MatchString(name) {
		return nil
	}
	return fault.Because(errName, "name: %.80q is not 1 to 63 letters (A to Z), digits and . _ - @ "+
		"with a letter or a digit at each end", name)
}
