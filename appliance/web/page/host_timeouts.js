// @ts-check
// The timeouts that single hosts have of their own, and what hosts have to do after a change of timeouts.
import { h } from './dom.js'
import { want } from './store.js'
import { and, shell } from './format.js'
import { part, table } from './parts.js'
import { asks, form, notice } from './form.js'
import { dialogButton } from './dialog.js'

/** @import { Host, Status, Tunable, Tunables } from '../api_types.js' */
/** @typedef {Record<string, string>} Values */

const call = 'POST /v1/tunables'

/** The choice of a host that stands for an initiator whose name is typed. */
const another = '*'

/** @type {Record<string, string>} */
const labels = {
  'hosts.login_timeout': 'Login timeout',
  'hosts.logout_timeout': 'Logout timeout',
  'hosts.noop_interval': 'Noop interval',
  'hosts.noop_timeout': 'Noop timeout',
  'hosts.recovery_timeout': 'Recovery timeout',
}

/** @type {(x: Tunable) => string} */
const labelOf = x => labels[x.name] ?? x.name

/**
 * mentionHosts says how the hosts get the timeouts that were just changed.
 * @param {Tunables} changed
 */
export function mentionHosts({ rerun_script: scripted, at_next_start: withPlugin, warnings }) {
  const texts = (warnings ?? []).map(w => `Warning: ${w}.`)

  if (scripted) {
    texts.push(`These hosts keep their former timers until they run their set-up script again, and log in again: ${and(scripted)}.`,
      'Press "Set up a host…" on the page of a volume.')
  }

  if (withPlugin) texts.push(`On these hosts, each container and claim gets the new timers at its next start: ${and(withPlugin)}.`)
  if (texts.length) notice(warnings ? 'Guests would notice a failover' : 'The hosts need the new timeouts, too', texts)
}

/**
 * choices returns the names of all hosts, and then those of the exports' initiators that belong to no host.
 * @returns {string[]}
 */
function choices() {
  /** @type {Host[]} */
  const hosts = [want('/v1/hosts') ?? []].flat().filter(x => x.iqns)
  /** @type {Status | null} */
  const status = want('/v1/status')

  const initiators = new Set(status?.volumes?.flatMap(v => v.lun?.initiators ?? []))
  const others = [...initiators].filter(iqn => !hosts.some(x => x.iqns.includes(iqn)))

  return [...hosts.map(x => x.name), ...others.sort()]
}

/** @type {(names: string[]) => object[]} */
const hostFields = names => [
  { name: 'host', label: 'Host', type: 'select', options: [...names.map(name => [name, name]), [another, 'Another initiator']] },
  { name: 'initiator', sentAs: 'host', label: 'Initiator', hint: 'Its iSCSI name.', when: (/** @type {Values} */ f) => f.host === another },
]

/** @param {Tunables} t */
const hostsWithTimeouts = t => [...new Set(t.timeouts.flatMap(x => x.host ?? []))]

/** @type {(t: Tunables, host: string) => string} */
const describeTimeouts = (t, host) => t.timeouts.filter(x => x.host === host).map(x => `${labelOf(x)} ${x.value}`).join(', ')

/**
 * ownTimeoutNotes say which values the chosen host has already.
 * @param {Tunables} t
 */
const ownTimeoutNotes = t => hostsWithTimeouts(t).map(host => ({
  name: `own-${host}`, type: 'note', when: (/** @type {Values} */ f) => [f.host, f.initiator].includes(host),
  label: `${host} has these timeouts, which an empty field keeps: ${describeTimeouts(t, host)}.`,
}))

/**
 * timeoutsForm sets the timeouts of a host. If that is not given, the form offers the names. A value that the user
 * empties is reset.
 * @type {(t: Tunables, names: string[], host?: string) => any}
 */
function timeoutsForm(t, names, host) {
  const common = t.timeouts.filter(x => !x.host && x.name.startsWith('hosts.'))
  const had = Object.fromEntries(t.timeouts.filter(x => host && x.host === host).map(x => [x.name, x.value]))

  const changeOf = (/** @type {Values} */ f) => ({
    host: host ?? (f.host === another ? f.initiator : f.host),
    set: Object.fromEntries(common.filter(x => f[x.name] && f[x.name] !== had[x.name]).map(x => [x.name, f[x.name]])),
    reset: Object.keys(had).filter(name => !f[name]),
  })

  const commandOf = (/** @type {Values} */ f) => {
    const { host: name, set, reset } = changeOf(f)
    const option = `--host ${shell(name || 'HOST')}`
    const values = Object.entries(set).map(([key, value]) => `${key}=${shell(value)}`).join(' ')

    const sets = values || !reset.length ? [`pmsapp tune set ${values || 'NAME=VALUE'} ${option}`] : []
    const resets = reset.length ? [`pmsapp tune reset ${reset.join(' ')} ${option}`] : []

    return [...sets, ...resets].join(' && ')
  }

  /** @type {(typed: string, f: Values) => string} */
  const checkChange = (_, f) => common.some(x => (f[x.name] ?? '') !== (had[x.name] ?? '')) ? '' : 'Change at least one timeout.'

  const timeoutFields = common.map((x, i) => ({
    name: x.name, label: labelOf(x), value: had[x.name], optional: true, check: i ? undefined : checkChange,
    hint: `Other hosts have ${x.value}. Allowed: ${x.range}.`,
  }))

  return form({
    key: `host-timeouts-${host ?? ''}`, button: 'Save', done: mentionHosts, cli: commandOf,
    fields: [...(host ? [] : [...hostFields(names), ...ownTimeoutNotes(t)]), ...timeoutFields],
    send: (/** @type {Values} */ f) => ({ path: '/v1/tunables', body: changeOf(f) }),
  })
}

/** @type {(host: string) => any} */
const resetButton = host => asks({
  text: 'Reset', key: `reset-timeouts-${host}`, title: `Reset the timeouts of ${host}`, danger: false, done: mentionHosts,
  says: 'The host then has the same timeouts as all others.',
  change: { path: '/v1/tunables', body: { host, reset: ['all'] } },
  cli: `pmsapp tune reset --all --host ${shell(host)}`,
})

/** @type {(t: Tunables, host: string) => object} */
function rowOf(t, host) {
  const changeButton = dialogButton(`Change the timeouts of ${host}`, () => timeoutsForm(t, [], host), { text: 'Change', call })

  return { key: host, cells: [host, describeTimeouts(t, host), h('div', { class: 'row' }, changeButton, resetButton(host))] }
}

/** hostTimeouts lists the hosts that have timeouts of their own. */
export function hostTimeouts() {
  const names = choices()

  return part('Timeouts of single hosts', want('/v1/tunables'), (/** @type {Tunables} */ t) => {
    const hosts = hostsWithTimeouts(t)

    return [
      table('Timeouts of single hosts', ['Host', 'Timeouts', ''], hosts.map(host => rowOf(t, host)), 'All hosts have the same timeouts.'),
      dialogButton('Set timeouts for one host', () => timeoutsForm(t, names), { call }),
    ]
  })
}
