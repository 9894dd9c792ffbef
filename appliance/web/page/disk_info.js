// @ts-check
// How a disk is shown: what it is, what uses it, and how healthy it is.
import { h } from './dom.js'
import { and, count } from './format.js'
import { badge, capital, hintLine } from './parts.js'

/** @typedef {import('../api_types.js').NodeDisk} Disk */

/** @param {string} [text] */
const hint = text => text ? hintLine(text) : ''

/**
 * model shows the model and serial number of a disk, so that people find it in the machine.
 * @param {Disk} d
 */
export const model = d => hint([d.model, d.serial].filter(Boolean).join(' · '))

/** @param {Disk} d */
export const health = d => h('div', {}, badge({ ok: 'good', unknown: 'quiet' }[d.health] ?? 'bad', d.health),
  hint([d.wear_percent !== undefined && `${d.wear_percent}\u00a0% worn`, d.celsius !== undefined && `${d.celsius}\u00a0°C`, d.errors && count(d.errors, 'error')].filter(Boolean).join(', ')),
  d.faults?.map(text => hint(capital(text))))

/** @param {Disk} d */
export const use = d => [badge('quiet', { data: 'has data', free: 'blank' }[d.use] ?? d.use), hint(d.use === 'free' ? d.path : d.pools?.join(', ') ?? d.holds)]

/**
 * unknowns shows notes about disks and nodes for which there is no information. A note that several disks have is shown
 * once.
 * @param {{disks?: Disk[], silent?: string[], unwatched?: {node: string, pool?: string}[], refused?: Error}} all
 */
export const unknowns = ({ disks = [], silent = [], unwatched = [], refused }) => [
  refused && 'The disks are currently unknown.', silent.length > 0 && `The disks of ${and(silent)} are currently unknown.`,
  ...[...new Set(disks.map(d => d.note))].map(note => note && `${and(disks.filter(d => d.note === note).map(d => `${d.name} of ${d.node}`))}: ${capital(note)}`),
  unwatched.length > 0 && `No disk was found below ${and(unwatched.map(p => `${p.pool ?? 'the state directory'} of ${p.node}`))}, so there will be no warning before it fails.`,
].map(text => text && h('p', { class: 'hint' }, text))
