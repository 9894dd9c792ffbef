package accounts

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/access/users"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
)

// lostFactorHint is the advice for a user who has neither the app nor a recovery code.
const lostFactorHint = "if the app and the recovery codes are lost, an admin can remove the second factor"

// checkCode checks the code of a user whose password was right, and returns the command that uses it up.
func (m *Manager) checkCode(ctx context.Context, st *catalog.State, l api.Login) (use catalog.UseCode, err error) {
	u, f, code := st.Users[l.User], st.SecondFactors[l.User], users.NormalCode(l.Code)
	use = catalog.UseCode{User: u.Name, Key: f.Key}
	switch {
	case code == "":
		err = api.Errorf(api.ErrToken.For(api.ReasonCodeNeeded).In("code"), lostFactorHint,
			"%s has a second factor: give the code of the authenticator app, or a recovery code", u.Name)
	case users.IsAppCode(code):
		use.Step, err = m.checkAppCode(ctx, u, f, code)
	case users.IsRecoveryCode(code):
		use.RecoveryCode = users.RecoveryDigest(code)
		err = m.checkRecoveryCode(ctx, u, f, use.RecoveryCode)
	default:
		err = api.Errorf(api.ErrToken.In("code"), "",
			"a code of the app has 6 digits, and a recovery code has 16 letters and digits")
	}
	if err == nil {
		m.limiter.codes.Succeeded(u.Name)
	}
	return use, err
}

// kindOfCode returns api.LoggedIn.Code for a login that has succeeded.
func kindOfCode(st *catalog.State, l api.Login) string {
	switch {
	case !st.HasSecondFactor(l.User) || l.Code == "":
		return ""
	case users.IsRecoveryCode(users.NormalCode(l.Code)):
		return api.CodeRecovery
	}

	return api.CodeOfApp
}

// checkAppCode returns the time step of a code that is valid and unused.
func (m *Manager) checkAppCode(ctx context.Context, u catalog.User, f catalog.SecondFactor, code string) (uint64,
	error) {
	wait, alert := m.limiter.codes.Wait(u, time.Now())
	if wait > 0 {
		return 0, errCodeWait("a recovery code works at once, and a new password ends the wait", wait)
	}
	now, _ := m.Time.Now()
	match := users.MatchCode(string(f.Key), code, now)
	if match.InTime() && match.Step > f.LastStep {
		return match.Step, nil
	}
	if alert {
		m.reportWrongCodes(ctx, u.Name)
	}
	if match.InTime() {
		return 0, api.Errorf(api.ErrToken.In("code"), "wait for the next code of the app", "%v", catalog.ErrCodeUsed)
	}
	if !m.limiter.codes.ProvesWrongClock(u.Name, match) {
		match = users.CodeMatch{}
	}
	return 0, errWrongCode("code", match, now)
}

// checkRecoveryCode returns an error unless the digest is that of an unused recovery code. These codes are too long to
// be guessed, so they are throttled like passwords, and a guesser elsewhere cannot keep the user from using one.
func (m *Manager) checkRecoveryCode(ctx context.Context, u catalog.User, f catalog.SecondFactor, digest []byte) error {
	from := api.CallerOf(ctx).From
	if wait := m.limiter.recoveryCodes.WaitFor(from, u.Name, time.Now()); wait > 0 {
		return errCodeWait(lostFactorHint, wait)
	}
	if slices.ContainsFunc(f.RecoveryCodes, func(unused []byte) bool { return bytes.Equal(unused, digest) }) {
		m.limiter.recoveryCodes.SucceededFor(from, u.Name)
		return nil
	}
	if m.limiter.recoveryCodes.AlertAfterFailure(from, u.Name) != users.NoAlert {
		m.reportWrongCodes(ctx, u.Name)
	}
	return api.Errorf(api.ErrToken.In("code"), lostFactorHint, "this recovery code is wrong, or has been used already")
}

func (m *Manager) reportWrongCodes(ctx context.Context, user string) {
	m.EventLog.Add(event.Event{Kind: event.PasswordRefused,
		Args: event.Args{Case: event.WrongCodes, Name: user, Address: api.CallerOf(ctx).Address()}})
}

func errCodeWait(hint string, wait time.Duration) error {
	return api.Errorf(api.ErrWait, hint, "there were too many wrong codes for this user: the next one is checked in %v",
		max(wait.Round(time.Second), time.Second))
}

// errWrongCode returns the error for a code that is not valid now. If match says for which time it is right, the error
// says by how much the clocks differ.
func errWrongCode(field string, match users.CodeMatch, now time.Time) error {
	hint := "the cluster's time is " + now.UTC().Format(time.DateTime) + " UTC; if that is wrong, set the clocks of " +
		"the nodes, and otherwise that of the device with the app"
	if !match.Found {
		return api.Errorf(api.ErrToken.In(field), hint,
			"the code is wrong, or the clocks of the app and the cluster differ")
	}
	differs := "ahead of"
	if match.Ahead < 0 {
		differs = "behind"
	}
	return api.Errorf(api.ErrToken.For(api.ReasonWrongClock).In(field), hint,
		"the code is for another time: if it is fresh, the app's clock is about %s %s the cluster's",
		config.FormatDuration(match.Offset().Abs().Round(time.Minute)), differs)
}
