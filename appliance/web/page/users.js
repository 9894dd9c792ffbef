// Who may do what: the user's own account, all users, and the tokens of programs.
import { h } from './dom.js'
import { path } from './api.js'
import { known, replaceSession, want } from './store.js'
import { and, shell, time } from './format.js'
import { badge, line, part, press, table, timeAgo } from './parts.js'
import { form, notice, sure } from './form.js'
import { logOutUser } from './operator_rights.js'
import { codeFields, factorOf, ownFactor, requirement } from './second_factor.js'
import { limit, limits } from './space_settings.js'
import { rowActions } from './menu.js'
import { dialogButton } from './dialog.js'

const roles = [['read-only', 'Read-only'], ['operator', 'Operator: volumes, shares and hosts'], ['admin', 'Administrator: everything']]

const secret = { name: 'password', label: 'Password', type: 'password', check: p => p.length < 12 ? `At least 12 characters are needed: ${12 - p.length} more.` : '' }

/** account shows the account of the user who is logged in. It shows nothing for the admin token. */
export function account() {
  const name = /^user (.*)/.exec(known.who?.name ?? '')?.[1], list = name && want('/v1/login/sessions')
  if (!Array.isArray(list)) return ''
  return h('section', {}, h('h2', {}, `Your account: ${name}`), table('Your sessions', ['Logged in', 'From', 'Expires', ''], list.map(s => ({ key: s.name, cells: [
    timeAgo(s.made), s.from, time(s.expires), s.this ? badge('quiet', 'this session')
      : press('Log out…', () => ends(`Log out the session from ${s.from || 'an unknown address'}`, { method: 'DELETE', path: path('login', 'sessions', s.name) }, name), false, 'DELETE /v1/login/sessions/{session}')] })), 'There are no sessions.'),
  h('p', {}, press('Change password…', () => ownPassword(name), false, 'POST /v1/login/password'), ' ',
    list.length > 1 ? press('Log out all other sessions…', () => ends('Log out all other sessions', { method: 'DELETE', path: '/v1/login/sessions?others=1' }, name), false, 'DELETE /v1/login/sessions') : ''),
  ownFactor(name))
}

const ends = (title, change, name) => sure(title, 'Whoever uses such a session has to log in again.', {
  key: `end-${change.path}`, button: 'Log out', danger: false, send: () => change, cli: () => `pmsapp user sessions ${shell(name)} --end # ends all your sessions`,
})

const ownPassword = user => sure('Change your password', 'You are logged out everywhere else.', {
  key: 'own-password', button: 'Change password', danger: false, fields: [{ name: 'former', sentAs: 'password', label: 'Current password', type: 'password' }, { ...secret, sentAs: 'new', label: 'New password' }, ...codeFields()],
  run: f => replaceSession({ user, password: f.former, new: f.password, code: f.code }), cli: () => `pmsapp user password ${shell(user)} --own`,
})

export function users() {
  return part('Users', want('/v1/users'), list => [
    table('Users', ['Name', 'Role', 'Second factor', ''], list.map(u => ({ key: u.name, cells: [u.name, u.prefix ? `${u.role} of ${u.prefix}…` : u.role, factorOf(u),
      rowActions(u.name, press('Change password…', () => password(u)), press('Change role…', () => changeRole(u)), logOutUser(u), press('Remove…', () => removeUser(u), true))] })),
    'There are no users. Only the admin token can log in.'),
    requirement(list),
    dialogButton('Add a user', () => newUser('operator'))])
}

/** @param {import('../api_types.js').User} user */
const changeRole = user => sure(`Change the role of ${user.name}`, 'The user stays logged in, and has the new role at once.', {
  key: `role-${user.name}`, button: 'Change role', danger: false,
  fields: [{ name: 'role', label: 'Role', type: 'select', value: user.prefix ? 'read-only' : user.role, options: roles },
    { name: 'keep_tokens', label: 'Keep the API tokens that the user has created', type: 'check',
      when: f => user.role === 'admin' && f.role !== 'admin' }],
  send: f => ({ path: path('users', user.name, 'role'), body: f }),
  cli: f => `pmsapp user set ${shell(user.name)} --role ${f.role}${f.keep_tokens ? ' --keep-tokens' : ''}`,
})

const password = u => sure(`Change the password of ${u.name}`, 'The user is logged out everywhere, and logs in again with the new password.', {
  key: `password-${u.name}`, button: 'Change password', danger: false, fields: [secret], send: f => ({ path: path('users', u.name, 'password'), body: f }),
  cli: () => `pmsapp user password ${shell(u.name)}`,
})

/** removeUser removes a user, and then says what that person can still use. */
const removeUser = u => sure(`Remove ${u.name}`, 'The user is logged out at once.', {
  key: `remove-user-${u.name}`, button: 'Remove',
  fields: [{ name: 'tokens', label: 'API tokens that the user has created', type: 'select', optional: true, value: '', options: [['', 'Ask me if there are any'],
    ['tokens', 'Revoke them, which stops the programs that use them'], ['keep_tokens', 'Keep them valid']] }],
  send: f => ({ method: 'DELETE', path: path('users', u.name) + (f.tokens ? `?${f.tokens}=true` : '') }),
  cli: f => `pmsapp user remove ${shell(u.name)}${f.tokens ? ` --${f.tokens.replace('_', '-')}` : ''}`,
  done: a => {
    const says = [a?.tokens?.length && `These API tokens of ${u.name} are still valid: ${and(a.tokens)}. Remove those that nobody needs.`,
      a?.pairs?.length && `The standby pair with site ${and(a.pairs)}, which ${u.name} has made, goes on. End it unless that site is yours.`,
      a?.was_admin && ['An administrator may know the admin token. To replace it, run this on a node:', h('div', {}, line('pmsapp admin token --new'))],
      a?.no_admin && 'There is no administrator any more. Only the admin token can add one.'].filter(Boolean)
    if (says.length) notice(`${u.name} is removed`, says.flat())
  },
})

/** tokens shows the tokens for programs, such as Prometheus. */
export function tokens() {
  return part('API tokens', want('/v1/access'), list => [
    table('API tokens', ['Name', 'Role', 'Created by', 'Expires', ''], list.map(t => ({ key: t.name, cells: [t.name, t.prefix ? [`${t.role} of ${t.prefix}…`, limits(t)] : t.role, t.made_by, t.expires ? time(t.expires) : 'never',
      rowActions(t.name, limit(t), press('Remove…', () => removeToken(t), true))] })), 'There are no API tokens. Programs such as Prometheus log in with one.'),
    dialogButton('Add an API token', (place = h('div', { 'aria-live': 'polite' })) => h('div', {}, form({
      key: 'access', button: 'Add token', fields: [{ name: 'name', label: 'Name', hint: 'Such as prometheus' }, { name: 'role', label: 'Role', type: 'select', value: 'read-only', options: roles }],
      send: f => ({ path: '/v1/access', body: f }), cli: f => `pmsapp token add ${shell(f.name || 'NAME')} --role ${f.role}`,
      done: made => place.replaceChildren(h('p', {}, 'Copy the token now. It is not shown again.'), line(made.token)),
    }), place), { showsResult: true })])
}

const removeToken = t => sure(`Remove ${t.name}`, 'Programs that use this token are refused at once.', {
  key: `remove-access-${t.name}`, button: 'Remove', send: () => ({ method: 'DELETE', path: path('access', t.name) }), cli: () => `pmsapp token remove ${shell(t.name)}`,
})

/** newUser is the form for a new user. role is the one that is chosen at first. */
export const newUser = role => form({
  key: 'user', button: 'Add user', fields: [{ name: 'name', label: 'Name' },
    { name: 'role', label: 'Role', type: 'select', value: role, options: roles },
    secret],
  send: f => ({ path: '/v1/users', body: f }), cli: f => `pmsapp user add ${shell(f.name || 'NAME')} --role ${f.role}`,
})
