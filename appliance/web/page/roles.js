// @ts-check
// Who is logged in, and what that role may do. The nodes decide that; the page only leaves out what they would refuse.
import { adminChanges } from './admin_changes.js'
import { h } from './dom.js'
import { known } from './store.js'

/** ranks orders the roles. A plugin's token may change some volumes, as an operator may. */
const ranks = new Map([['read-only', 0], ['operator', 1], ['plugin', 1], ['admin', 2]])

/** @returns {{name: string, role: string} | null} */
const who = () => known.who

/**
 * may tells whether the user has at least a role. A role that the page does not know sees everything.
 * @param {string} role
 */
export const may = role => (ranks.get(who()?.role ?? '') ?? Infinity) >= (ranks.get(role) ?? 0)

/** adminChange matches the method and the path of a change that only admins may make. */
const adminChange = new RegExp(`^(${adminChanges.join('|').replaceAll('*', '[^/]+')})$`)

/**
 * roleFor returns the role that a change needs.
 * @param {{method?: string, path: string}} change
 */
export const roleFor = ({ method = 'POST', path }) =>
  adminChange.test(`${method} ${path.split('?')[0]}`) ? 'admin' : 'operator'

/** whoIs shows who is logged in, and with which role. */
export function whoIs() {
  const { name = '', role = '' } = who() ?? {}
  return name === 'the admin token' ? h('b', {}, 'admin token') : [h('b', {}, name.replace(/^user /, '')), ' ', role]
}
