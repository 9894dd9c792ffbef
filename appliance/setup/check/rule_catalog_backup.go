package check

import (
	"os"

	"github.com/pmsapp/pmsapp/appliance/catalogbackup"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
)

// checkBackupURL warns if the backups of the catalog are uploaded over an unencrypted connection. A URL that an
// admin has set is always encrypted.
func (f Facts) checkBackupURL() []Finding {
	to, err := config.ParseBackupURL(f.Config.Backup.URL)
	if err != nil || f.IsBackupOverridden || catalogbackup.InsecureServer(to) == "" {
		return nil
	}
	risk := warning.CatalogBackup.About(warning.Cluster(),
		warning.Backup{UnencryptedServer: catalogbackup.InsecureServer(to)})
	return []Finding{newFinding(Warning, "backup.url", "", "%s", risk.Text)}
}

// checkBackupPassword warns if backup.url contains a password, and every user of the machine can read the configuration
// file.
func checkBackupPassword(file string, c config.Config) (out []Finding) {
	to, err := config.ParseBackupURL(c.Backup.URL)
	if err != nil { // there is no URL: Load has already checked that it is valid
		return nil
	}
	if info, err := os.Stat(file); err == nil && catalogbackup.IsPasswordReadable(to, info.Mode()) {
		out = append(out, newFinding(Warning, "backup.url", "chown root:pmsapp "+file+" && chmod 640 "+file,
			"every user of this machine can read the password in pmsapp.toml, and with it the backups"))
	}
	return out
}
