package backup

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// Bindings returns the handlers of the REST calls that the Calls answers.
func (c *Calls) Bindings() []api.Binding {
	return []api.Binding{
		api.GetBackupsEndpoint.Bind(c.ListBackups),
		api.GetBackupEndpoint.Bind(
			func(ctx context.Context, in api.Input[api.BackupQuery, api.None]) (api.Backup, error) {
				return c.Backup(ctx,
					api.BackupName{Repository: in.Query.Repository, Volume: in.Name, Backup: in.Path("backup")})
			}),

		api.DeleteGoneBackupsEndpoint.Bind(c.DeleteGoneBackups),

		api.GetGuestsEndpoint.Bind(
			func(ctx context.Context, in api.Input[api.GuestsQuery, api.None]) ([]api.Guest, error) {
				return c.Guests(ctx, in.Query.Prefix)
			}),
		api.SetGuestEndpoint.Bind(func(ctx context.Context, in api.Input[api.None, api.Guest]) error {
			return c.SetGuest(ctx, in.Request, in.Body)
		}),
		api.ProveGuestEndpoint.Bind(c.ProveGuest),

		api.GetBackupJobsEndpoint.Bind(c.BackupJobs),
		api.GetBackupJobEndpoint.Bind(c.BackupJob),
		api.CancelBackupJobEndpoint.Bind(c.CancelBackupJob),
		api.VerifyBackupsEndpoint.Bind(c.VerifyBackups),
		api.CreateBackupEndpoint.Bind(c.CreateBackup),
		api.DeleteBackupEndpoint.Bind(func(ctx context.Context, in api.Input[api.BackupQuery, api.None]) error {
			return c.DeleteBackup(ctx, in.Request,
				api.BackupName{Repository: in.Query.Repository, Volume: in.Name, Backup: in.Path("backup")})
		}),

		api.GetRepositoriesEndpoint.Bind(c.Repositories),
		api.AddRepositoryEndpoint.Bind(c.AddRepository),
		api.GetRepositoryEndpoint.Bind(c.Repository),
		api.SetRepositoryEndpoint.Bind(c.SetRepository),
		api.RemoveRepositoryEndpoint.Bind(c.RemoveRepository),
		api.GetRecoverySheetEndpoint.Bind(c.RecoverySheet),
		api.ConfirmSheetEndpoint.Bind(c.ConfirmSheet),
		api.TakeOverRepositoryEndpoint.Bind(
			func(ctx context.Context, in api.Input[api.None, api.None]) (api.Repository, error) {
				return c.TakeOverRepository(ctx, in.Request, in.Name)
			}),
		api.GetSFTPServerEndpoint.Bind(
			func(ctx context.Context, in api.Input[api.SFTPQuery, api.None]) (api.SFTPServer, error) {
				return c.SFTPServer(ctx, in.Query.Address, in.Query.Node)
			}),

		api.RestoreBackupEndpoint.Bind(c.RestoreBackup),
		api.GetBackupRunsEndpoint.Bind(c.BackupRuns),
		api.RestoreSiteEndpoint.Bind(c.RestoreSite),
	}
}
