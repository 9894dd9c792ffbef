package warning

import "slices"

// MuteKey returns the key of the warning in catalog.State.Mutes.
func (id ID) MuteKey() string { return id.alarm().Key() }

// MayBeMuted tells whether warnings of a kind can be put aside. Those that would reveal an intruder cannot.
func (k Kind) MayBeMuted() bool {
	never := []Kind{UnusualRewrite.Kind, ProtectionReduced.Kind, OtherWriter.Kind, ReceiverFails.Kind}

	return k.Row().Level != Critical && !slices.Contains(never, k)
}

// IsAboutBackups tells whether a kind says that backups or the standby protect less than they should.
func (k Kind) IsAboutBackups() bool {
	others := []Kind{CatalogBackup.Kind, CatalogSheet.Kind, ScheduleFails.Kind, SchedulePaused.Kind}

	return k.Row().Topic == backups || slices.Contains(others, k)
}
