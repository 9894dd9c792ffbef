// Free space in LVM or ZFS, in which the set-up can make a device for a pool on a machine without an empty disk.
// @ts-check
import { h } from './dom.js'
import { badge } from './parts.js'
import { bytes, parseSize } from './format.js'

/**
 * @typedef {object} Space One of the spaces of GET /v1/setup.
 * @property {string} path The path that the device will have.
 * @property {string} name The name of the volume group or pool.
 * @property {'volume-group' | 'thin-pool' | 'zfs' | 'directory'} kind
 * @property {number} free The size of the largest device, in bytes.
 * @property {number} suggested In bytes.
 */

const GiB = 2 ** 30

/** kinds has, for each kind of space, what is made in it, and what the user should know. */
const kinds = {
  'volume-group': ['A new logical volume in', 'It takes free space of the volume group. No data is deleted.'],
  'thin-pool': ['A new thin volume in', 'A thin pool reserves nothing, and its other volumes take from the same space. If it gets full, writes fail for all of them. pmsApp warns before that. Keep the sum of all their sizes below the size of the thin pool.'],
  zfs: ['A new ZFS volume in', 'ZFS reserves the whole size. It is slower than a disk of its own, because it copies each block that is written.'],
  directory: ['A new directory,', 'The pool shares its disk with the other files of this machine, and never takes more than its size. It also leaves a reserve free for the system. No data is deleted.'],
}

/**
 * space offers a volume group, thin pool or ZFS pool as a checkbox. When ticked, it asks for the size of the device.
 * @param {Space} s
 * @param {number} i Its place in the list.
 * @param {(id: string, label: string, control: HTMLElement, hint: string) => HTMLElement} field Shows a control.
 * @returns {{shown: HTMLElement, tick: HTMLInputElement, path: string, size: () => number}} size is in bytes,
 *   rounded down to whole GiB, and 0 if the user has not typed a size. A number without a unit counts in GiB.
 */
export function space(s, i, field) {
  const id = `space-${i}`, [what, know] = kinds[s.kind]
  const tick = h('input', { type: 'checkbox', id })
  const size = h('input', { value: String(s.suggested / GiB), autocomplete: 'off' })
  const later = s.kind === 'directory' ? 'You can change it later.' : `It becomes ${s.path}. If you make that larger later, the pool grows with it; it cannot shrink.`
  const under = h('div', { class: 'under', hidden: true },
    field(`${id}-size`, 'Size in GiB', size, `At most ${s.free / GiB}. ${later}`))
  tick.onchange = () => { under.hidden = !tick.checked }
  const shown = h('div', {}, h('div', { class: 'choice' }, tick,
    h('label', { for: id }, `${what} `, h('b', {}, s.name), ' ', badge('good', `${bytes(s.free)} free`), h('span', { class: 'hint' }, know))), under)
  return { shown, tick, path: s.path, size: () => Math.floor(parseSize(size.value.replace(/^\s*\d{1,7}\s*$/, '$&G')) / GiB) * GiB || 0 }
}
