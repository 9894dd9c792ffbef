package accounts

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// Bindings returns the handlers of the REST calls that the Manager answers.
func (m *Manager) Bindings() []api.Binding {
	return []api.Binding{
		api.LoginEndpoint.Bind(m.Login),

		api.SetTokenEndpoint.Bind(m.SetToken),

		api.GetRulesEndpoint.Bind(m.Rules),
		api.SetRulesEndpoint.Bind(m.SetRules),

		api.GetSecondFactorEndpoint.Bind(m.SecondFactor),
		api.RequireSecondFactorEndpoint.Bind(m.RequireSecondFactor),
		api.NewTOTPKeyEndpoint.Bind(m.NewTOTPKey),
		api.EnrolEndpoint.Bind(m.Enrol),
		api.UnenrolEndpoint.Bind(m.Unenrol),
		api.RemoveSecondFactorEndpoint.Bind(m.RemoveSecondFactor),

		api.LogoutEndpoint.Bind(m.Logout),
		api.ChangePasswordEndpoint.Bind(m.ChangePassword),
		api.GetOwnSessionsEndpoint.Bind(
			func(ctx context.Context, _ api.Input[api.None, api.None]) ([]api.UserSession, error) {
				return m.UserSessions(ctx, "")
			}),
		api.EndOwnSessionsEndpoint.Bind(func(ctx context.Context, in api.Input[api.EndSessionsQuery, api.None]) error {
			return m.EndSessions(ctx, in.Request, "", in.Query.Others)
		}),
		api.EndSessionEndpoint.Bind(m.EndSession),
		api.GetUserSessionsEndpoint.Bind(m.UserSessions),
		api.EndUserSessionsEndpoint.Bind(func(ctx context.Context, in api.Input[api.None, api.None]) error {
			return m.EndSessions(ctx, in.Request, in.Name, false)
		}),

		api.GetTokensEndpoint.Bind(m.Tokens),
		api.AddTokenEndpoint.Bind(m.AddToken),
		api.RemoveTokenEndpoint.Bind(m.RemoveToken),

		api.GetUsersEndpoint.Bind(m.Users),
		api.AddUserEndpoint.Bind(m.AddUser),
		api.SetPasswordEndpoint.Bind(m.SetPassword),
		api.RemoveUserEndpoint.Bind(
			func(ctx context.Context, in api.Input[api.RemoveUserQuery, api.None]) (api.RemovedUser, error) {
				return m.RemoveUser(ctx, in.Request, in.Name, in.Query.Tokens)
			}),
	}
}
