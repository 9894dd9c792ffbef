package cli

import "github.com/pmsapp/pmsapp/appliance/api"

// restoreModeFlags choose the mode of all restores from the backups that another cluster has made in a repository.
type restoreModeFlags struct {
	Trial            bool `xor:"mode" help:"The cluster that made the backups still runs: give all volumes from this repository new serial numbers."`
	FormerClusterOff bool `xor:"mode" help:"Confirm that the cluster that made the backups is off for good: the volumes keep their serial numbers, and hosts get them."`
}

// mode returns the mode that the flags name, or "".
func (f restoreModeFlags) mode() string {
	switch {
	case f.Trial:
		return api.RestoreTrial
	case f.FormerClusterOff:
		return api.RestoreReal
	}

	return ""
}

// mayAsk tells whether a person is there to choose the mode. --yes chooses none, because a script that was written for
// trials has it, too.
func (f restoreModeFlags) mayAsk(e *env) bool {
	return f.mode() == "" && !e.Yes && e.promptTerminal() != nil
}

// askRestoreMode asks the person at the terminal for the mode. It returns "" if they cannot say yet.
func (e *env) askRestoreMode() (string, error) {
	t := e.promptTerminal()

	isOff, err := e.askYesNo(t, "Another cluster has made these backups. If both offered the same disks, a host would "+
		"divide its writes between them.\nIs the former cluster off for good?")
	if err != nil || isOff {
		return api.RestoreReal, err
	}

	isTrial, err := e.askYesNo(t, "A trial gives the volumes new serial numbers. Otherwise they keep theirs, and no "+
		"host gets them for now.\nIs this a trial?")
	if err != nil || isTrial {
		return api.RestoreTrial, err
	}

	return "", nil
}
