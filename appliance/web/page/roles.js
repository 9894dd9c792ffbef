// @ts-check
// Who is logged in, and what that role may do. The nodes decide that; the page only leaves out what they would refuse.
// So a control names its REST call, such as 'POST /v1/nodes/{name}/drain', and no other module names a role.
import { adminCalls, operatorReads, readOnlyChanges } from './call_roles.js'
import { h } from './dom.js'
import { known, want } from './store.js'

/** ranks orders the roles. A plugin's token may change some volumes, as an operator may. */
const ranks = new Map([['read-only', 0], ['operator', 1], ['plugin', 1], ['admin', 2]])

/** dailyWork stands for all changes of volumes, shares, hosts and their protection. It is the default of a button. */
export const dailyWork = 'POST /v1/volumes'

/** @returns {{name: string, role: string} | null} */
const who = () => known.who

/** @param {string[]} calls */
const anyOf = calls => new RegExp(`^(${calls.join('|').replaceAll('*', '[^/]+')})(\\?|$)`)

const [adminCall, operatorRead, readOnlyChange] = [adminCalls, operatorReads, readOnlyChanges].map(anyOf)

/**
 * roleFor returns the lowest role that may make a call.
 * @param {string} call  its method and its path
 */
export function roleFor(call) {
  if (adminCall.test(call)) return 'admin'

  const isOpen = call.startsWith('GET ') ? !operatorRead.test(call) : readOnlyChange.test(call)
  return isOpen ? 'read-only' : 'operator'
}

/**
 * may tells whether the user may make a call. A role that the page does not know sees everything.
 * @param {string} call
 */
export const may = call => (ranks.get(who()?.role ?? '') ?? Infinity) >= (ranks.get(roleFor(call)) ?? 0)

/** mayDeleteForGood tells whether the user may delete permanently. Those who set the rules always may. */
export const mayDeleteForGood = () => may('POST /v1/rules') || may(dailyWork) && want('/v1/rules', 60_000)?.delete_for_good === 'operators'

/** @param {{method?: string, path: string}} change */
export const callOf = ({ method = 'POST', path }) => `${method} ${path}`

/** whoIs shows who is logged in, and with which role. */
export function whoIs() {
  const { name = '', role = '' } = who() ?? {}
  return name === 'the admin token' ? h('b', {}, 'admin token') : [h('b', {}, name.replace(/^user /, '')), ' ', role]
}
