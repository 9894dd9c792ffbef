// @ts-check
// How busy the processors, the memory and the network of a node's machine are.
import { h } from './dom.js'
import { path } from './api.js'
import { want } from './store.js'
import { bytes, count, digits, formatThroughput, span } from './format.js'
import { badge, table, whenLoaded } from './parts.js'
import { card, meter, stats } from './widgets.js'
import { sum } from './volume_columns.js'

/** @import { InterfaceUsage, Node, NodeUsage } from '../api_types.js' */

/** cacheMillis is how long a measurement is shown. Each takes half a second. */
const cacheMillis = 2500

/** @type {(n: Node) => NodeUsage | {refused: Error} | null} */
const usageOf = n => want(path('nodes', n.name, 'usage'), cacheMillis)

/** @type {(label: string, share: number) => any} */
const loadMeter = (label, share) => meter(label, share, share > 0.9 ? 'busy' : '')

/** @param {Node} n */
export function usageFigures(n) {
  if (n.state !== 'alive') return ''

  const u = usageOf(n)
  if (!u || 'refused' in u) {
    return stats(['Processor', 'Memory', 'Network', 'Uptime'].map(label => [label, '–', [meter(label, 0), u ? 'not known' : 'Loading …']]))
  }

  const taken = u.memory - u.memory_available
  const received = sum(u.interfaces, i => i.received)
  const sent = sum(u.interfaces, i => i.sent)

  return stats([
    ['Processor', `${Math.round(u.busy_percent)}\u00a0%`, [loadMeter('Processor', u.busy_percent / 100),
      `of ${count(u.processors, 'processor')}`, u.stolen_percent >= 1 && `, ${Math.round(u.stolen_percent)}\u00a0% steal time`]],
    ['Memory', bytes(taken), [loadMeter('Memory', taken / u.memory), `of ${bytes(u.memory)}; pmsApp has ${bytes(u.daemon_memory)}`]],
    ['Network', formatThroughput(received + sent), `${formatThroughput(received)} in, ${formatThroughput(sent)} out`],
    ['Uptime', span(u.uptime_seconds), 'of the machine']])
}

/** @param {Node} n */
export const interfaces = n => card('Interfaces', { icon: 'activity' }, n.state !== 'alive' ? h('p', { class: 'empty' }, `${n.name} does not answer.`)
  : whenLoaded(usageOf(n), (/** @type {NodeUsage} */ u) =>
    table('Interfaces', ['Name', 'State', 'Speed', 'MTU', 'Received', 'Sent', 'Errors'], u.interfaces.map(interfaceRow), 'The machine has only its loopback interface.')))

/** @param {InterfaceUsage} i */
const interfaceRow = i => ({ key: i.name, cells: [i.name, i.up ? badge('good', 'up') : badge('quiet', 'no link'),
  i.speed_mbit && `${digits(i.speed_mbit)} Mbit/s`, i.mtu, formatThroughput(i.received), formatThroughput(i.sent), digits(i.errors)] })
