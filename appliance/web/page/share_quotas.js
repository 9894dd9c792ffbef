// @ts-check
// The users of a share: what their files take, and their quotas.
import { path } from './api.js'
import { bytes, parseSize, shell } from './format.js'
import { badge, hintLine, table } from './parts.js'
import { form } from './form.js'
import { dialogButton } from './dialog.js'
import { card } from './widgets.js'

/** @import { Share, UserUsage } from '../api_types.js' */
/** @import { Values } from './guide.js' */

/** @type {(s: Share) => any} */
const quotaButton = s => dialogButton(`Set a quota in ${s.name}`, () => form({
  key: `quota-${s.id}`, button: 'Save',
  fields: [
    { name: 'user', label: 'User', value: 'default', hint: 'The number of a user, such as 1000. The default is for each user without a quota of their own.',
      check: (/** @type {string} */ user) => /^(\d+|default)$/.test(user) ? '' : 'Type a number, or default. The command id on a client prints the number.' },
    { name: 'limit', label: 'Limit', hint: 'Such as 20G. "unlimited" exempts a user from the default, and "none" removes the quota.',
      check: (/** @type {string} */ limit) => /^[\d\s.,]+$/.test(limit) ? 'Type a size with its unit, such as 20G.' : '' }],
  send: (/** @type {Values} */ f) => ({ path: path('shares', s.name, 'quotas'), body: { user: f.user, limit: f.limit } }),
  cli: (/** @type {Values} */ f) => `pmsapp share quota ${shell(s.name)} ${shell(f.limit || 'LIMIT')} --user ${shell(f.user || 'UID')}`,
}), { text: 'Set a quota' })

/** @type {(u: UserUsage) => any} */
function stateOf(u) {
  if (!u.near || !u.limit) return ''
  return u.at_limit ? badge('bad', 'at the limit: writes are refused') : badge('busy', 'near the limit')
}

/**
 * limitText writes a limit like the sizes beside it. The word "unlimited" stays as it is.
 * @type {(limit: string) => string}
 */
const limitText = limit => parseSize(limit) > 0 ? bytes(parseSize(limit)) : limit

/** @param {Share} s */
export const users = s => card('Users and quotas', { icon: 'user', key: 'quotas', actions: quotaButton(s) },
  s.quotas?.default && hintLine(`The default is ${limitText(s.quotas.default)} for each user, except root and the anonymous user.`),
  table('Users', ['User', 'Used', 'Limit', 'State'], (s.users ?? []).map(u => ({ key: String(u.uid), cells: [
    String(u.uid), bytes(u.used), u.limit ? bytes(u.limit) : 'none', stateOf(u)] })),
  'No user has data here yet.'))
