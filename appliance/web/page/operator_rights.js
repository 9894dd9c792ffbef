// @ts-check
// What operators and plugins may destroy, and where a user is logged in.
import { h } from './dom.js'
import { get, path } from './api.js'
import { want } from './store.js'
import { ago, count, inDays, shell } from './format.js'
import { part, press } from './parts.js'
import { editing, form, sure } from './form.js'
import { dialogButton } from './dialog.js'

/** @import { Values } from './guide.js' */

/** rights shows the rules for operators and plugins. */
export function rights() {
  return part('Operators and plugins', want('/v1/rules'), (/** @type {{delete_for_good: string, lock_days: number}} */ now) => [
    h('p', {}, `They may ${now.delete_for_good === 'admins' ? 'not ' : ''}delete volumes and backups permanently. They may lock a snapshot for up to ${count(now.lock_days, 'day')}.`),
    dialogButton('Change what they may do', () => form(editing(rules => ({
      key: 'rights', button: 'Save', fields: [
        { name: 'delete_for_good', label: 'Who may delete permanently', type: 'select', value: rules.delete_for_good, options: [['admins', 'Only admins'], ['operators', 'Operators and plugins, too']] },
        { name: 'lock_days', label: 'Longest lock, in days', value: String(rules.lock_days), read: inDays,
          check: (/** @type {string} */ x) => /^\d+$/.test(x) && Number(x) >= 1 && Number(x) <= 36500 ? '' : 'Type a number from 1 to 36500.' }],
      send: (/** @type {Values} */ f) => ({ path: '/v1/rules', body: { ...f, lock_days: Number(f.lock_days) } }),
      cli: (/** @type {Values} */ f) => `pmsapp user rules --permanent-delete ${f.delete_for_good} --lock-days ${shell(f.lock_days || 'DAYS')}`,
    }), now, '/v1/rules')), { call: 'POST /v1/rules' })])
}

/**
 * logOutUser is the button that shows the sessions of a user, and ends them.
 * @param {{name: string}} user
 */
export const logOutUser = ({ name }) => press('Sessions…', () => {
  const message = h('span', { role: 'status' }, 'Loading …')
  get(path('users', name, 'sessions')).then((/** @type {{from?: string, made: string}[]} */ all) => !all.length ? `${name} is not logged in.`
    : `${name} has logged in ${all.map(s => `${ago(s.made)} from ${s.from || 'an unknown address'}`).join('; ')}.`, () => 'The sessions are not known.')
    .then(text => { message.textContent = text })
  sure(`The sessions of ${name}`, [message], { key: `sessions-${name}`, button: 'Log out everywhere', danger: false,
    send: () => ({ method: 'DELETE', path: path('users', name, 'sessions') }), cli: () => `pmsapp user sessions ${shell(name)} --end` })
}, false, 'DELETE /v1/users/{name}/sessions')
