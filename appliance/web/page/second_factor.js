// @ts-check
// The second factor under Settings: the user's own, those of the other users, and whether one is required.
import { h } from './dom.js'
import { path } from './api.js'
import { known, replaceSession, want } from './store.js'
import { and, count, shell } from './format.js'
import { badge, press } from './parts.js'
import { asks, notice, sure } from './form.js'
import { codeField, confirmKey, newKey, showKey, showRecoveryCodes } from './second_factor_setup.js'

/** @import { Values } from './guide.js' */
/** @typedef {{name: string, second_factor?: boolean}} User */

/**
 * current returns the requirement and the caller's own second factor. It is null until the answer has come, and if
 * the call is refused.
 * @returns {{required: boolean, enrolled: boolean, recovery_codes: number} | null}
 */
function current() {
  const answer = want('/v1/login/second-factor')
  return answer?.refused ? null : answer
}

/** codeFields has the field for a code if the user has a second factor. */
export const codeFields = () => current()?.enrolled ? [codeField] : []

const passwordField = { name: 'password', label: 'Your password', type: 'password', autocomplete: 'current-password' }

/**
 * ownFactor shows the second factor of the user who is logged in.
 * @param {string} user
 */
export function ownFactor(user) {
  const now = current()
  if (!now) return ''
  const button = (/** @type {string} */ text, /** @type {() => void} */ act) => press(text, act, false, 'POST /v1/login/second-factor')
  if (!now.enrolled) return h('p', { class: 'row' }, 'Your password alone lets you in.', button('Set up a second factor…', () => setUp(user, false)))
  return h('p', { class: 'row' }, h('span', {}, `You have a second factor, and ${count(now.recovery_codes, 'unused recovery code')}.`,
    now.recovery_codes < 3 && ' Replace it to get new codes.'),
  button('Replace the second factor…', () => setUp(user, true)), !now.required && button('Remove your second factor…', () => removeOwn(user)))
}

/** @type {(user: string, replaces: boolean) => void} */
function setUp(user, replaces) {
  const title = replaces ? 'Replace your second factor' : 'Set up a second factor'
  sure(title, `Each login then needs a code from an authenticator app. You get ${replaces ? 'new ' : ''}recovery codes, and are logged out everywhere else.`, {
    key: 'new-key', button: 'Continue', danger: false, fields: [passwordField],
    run: (/** @type {Values} */ f) => newKey({ user, password: f.password }), cli: () => `pmsapp second-factor enrol ${shell(user)}`,
    done: (/** @type {any} */ key, /** @type {Values} */ f) => sure(title, showKey(key), {
      ...confirmKey({ user, password: f.password }, key, replaces),
      done: (/** @type {{recovery_codes: string[]}} */ answer) => notice('Save your recovery codes', showRecoveryCodes(answer.recovery_codes)),
    }).querySelector('input')?.focus({ preventScroll: true }),
  })
}

/** @param {string} user */
const removeOwn = user => sure('Remove your second factor', 'Your password alone then lets you in. You are logged out everywhere else.', {
  key: 'unenrol', button: 'Remove', fields: [passwordField, codeField],
  run: (/** @type {Values} */ f) => replaceSession({ user, ...f, unenrol: true }), cli: () => `pmsapp second-factor remove ${shell(user)} --own`,
})

/**
 * factorOf is the cell about the second factor in the list of users.
 * @param {User} u
 */
export const factorOf = u => !current() ? '' : !u.second_factor ? badge('quiet', 'none') : [badge('good', 'set up'), ' ', asks({
  text: 'Reset', key: `reset-factor-${u.name}`, title: `Reset the second factor of ${u.name}`,
  says: 'The app and the recovery codes stop working, and the user is logged out. The password alone is enough for the next login, so make sure who is asking for this.',
  change: { method: 'DELETE', path: path('users', u.name, 'second-factor') }, cli: `pmsapp second-factor remove ${shell(u.name)}` })]

/**
 * requirement says whether all users need a second factor, and changes that.
 * @param {User[]} users
 */
export function requirement(users) {
  const now = current(), lacking = users.filter(u => !u.second_factor).map(u => u.name)
  if (!now) return ''
  const rule = (/** @type {boolean} */ required) => ({ key: 'factor-rule', danger: false,
    change: { path: '/v1/rules/second-factor', body: { required } }, cli: `pmsapp second-factor require ${required ? 'on' : 'off'}` })
  if (now.required) {
    return h('p', { class: 'row' }, 'All users need a second factor.', asks({ ...rule(false), text: 'Make it optional', title: 'Make the second factor optional',
      says: 'Users who have one keep it. The others log in with their password alone.' }))
  }
  const isUser = /** @type {{name: string} | null} */ (known.who)?.name.startsWith('user ')
  if (isUser && !now.enrolled) return h('p', {}, 'A second factor is optional. To require it of all users, set up your own first.')
  return h('p', { class: 'row' }, 'A second factor is optional.', asks({ ...rule(true), text: 'Require it', title: 'Require a second factor',
    says: `${lacking.length ? `These users are logged out, and have to set one up at their next login: ${and(lacking)}.` : 'New users have to set one up at their first login.'} Tokens work as before.` }))
}
