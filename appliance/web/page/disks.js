// @ts-check
// The disks of all nodes, with what uses them and how healthy they are.
import { h } from './dom.js'
import { want } from './store.js'
import { and, bytes } from './format.js'
import { badge, capital, part, table } from './parts.js'

/**
 * @typedef {object} Disk is an entry of GET /v1/disks.
 * @property {string} node
 * @property {string} name
 * @property {string} path
 * @property {number} size
 * @property {string} use
 * @property {string} health
 * @property {string} [model]
 * @property {string} [serial]
 * @property {string[]} [pools]
 * @property {string} [holds]
 * @property {string[]} [faults]
 * @property {string} [note]
 * @property {number} [wear_percent]
 * @property {number} [celsius]
 * @property {number} [errors]
 */

/** @param {string} [text] */
const hint = text => text ? h('div', { class: 'hint' }, text) : ''

/** @param {Disk} d */
const health = d => [d.health === 'unknown' ? 'unknown' : badge(d.health === 'ok' ? 'good' : 'bad', d.health),
  ...[...d.faults ?? [], d.note].map(text => hint(text && capital(text)))]

/** @param {Disk} d */
const use = d => [d.use === 'data' ? 'has data' : d.use, hint(d.use === 'free' ? d.path : d.pools?.join(', ') ?? d.holds)]

/**
 * @param {number | undefined} n
 * @param {string} unit
 */
const figure = (n, unit) => n === undefined ? '' : `${n}${unit}`

/** @typedef {{disks: Disk[], silent: string[], unwatched?: {node: string, pool?: string}[]}} Disks */

/** disks is the section with the disks of all nodes. */
export const disks = () => part('Disks', want('/v1/disks'), (/** @type {Disks} */ all) => [
  table('Disks', ['Disk', 'Model', 'Size', 'Use', 'Health', 'Wear', 'Temperature', 'Errors'], all.disks.map(d => ({
    key: `${d.node} ${d.name}`,
    cells: [[d.node, hint(d.name)], d.model || d.serial ? [d.model ?? '', hint(d.serial)] : '', bytes(d.size), use(d), health(d),
      figure(d.wear_percent, '\u00a0%'), figure(d.celsius, '\u00a0°C'), figure(d.errors, '')],
  })), 'No node sees a disk.'),
  ...(all.unwatched ?? []).map(p => h('p', { class: 'hint' },
    `${p.node} finds no disk below ${p.pool ? `pool ${p.pool}` : 'the state directory'}, so it cannot warn when that disk fails.`)),
  all.silent.length ? h('p', { class: 'hint' }, `The disks of ${and(all.silent)} are not known at present.`) : ''])
