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
 * @property {number} [unused] How many bytes of a thin pool have no data.
 */

const GiB = 2 ** 30

/** kinds has, for each kind of space, what is made in it, and what the user should know. */
const kinds = {
  'volume-group': ['A new logical volume in', 'It takes free space of the volume group. No data is deleted.'],
  'thin-pool': ['A new thin volume in', 'The pool shares the thin pool with its other volumes, and leaves them a reserve. It sizes itself, and gains the space of each guest that you move to it. No data is deleted.'],
  zfs: ['A new ZFS volume in', 'ZFS reserves the whole size. It is slower than a disk of its own, because it copies each block that is written.'],
  directory: ['A new directory,', 'The pool shares its disk with the other files of this machine, and leaves them a reserve. It sizes itself. No data is deleted.'],
}

/**
 * space offers a volume group, thin pool, ZFS pool or directory as a checkbox. When ticked, it asks for the size of the
 * device. A thin volume is as large as its thin pool, and a directory needs no size.
 * @param {Space} s
 * @param {number} i Its place in the list.
 * @param {(id: string, label: string, control: HTMLElement, hint: string) => HTMLElement} field Shows a control.
 * @returns {{shown: HTMLElement, tick: HTMLInputElement, path: string, size: () => number | undefined}} size is in
 *   bytes, rounded down to whole GiB, and 0 if the user has typed no valid size. It is undefined for a directory
 *   without a size. A number without a unit counts in GiB.
 */
export function space(s, i, field) {
  const id = `space-${i}`, [what, know] = kinds[s.kind]
  const isDirectory = s.kind === 'directory'
  const tick = h('input', { type: 'checkbox', id })
  const size = h('input', { value: isDirectory ? '' : String(s.suggested / GiB), autocomplete: 'off' })

  const under = h('div', { class: 'under', hidden: true }, isDirectory
    ? field(`${id}-size`, 'Limit in GiB (optional)', size, 'The pool never takes more. You can change it later.')
    : field(`${id}-size`, 'Size in GiB', size, `At most ${s.free / GiB}. It becomes ${s.path}. If you make that larger later, the pool grows with it; it cannot shrink.`))
  tick.onchange = () => { under.hidden = !tick.checked }

  const shown = h('div', {}, h('div', { class: 'choice' }, tick,
    h('label', { for: id }, `${what} `, h('b', {}, s.name), ' ', badge('good', `${bytes(s.unused ?? s.free)} free`), h('span', { class: 'hint' }, know))),
  s.kind !== 'thin-pool' && under)
  const typed = () => Math.floor(parseSize(size.value.replace(/^\s*\d{1,7}\s*$/, '$&G')) / GiB) * GiB || 0

  return { shown, tick, path: s.path, size: () => isDirectory && !size.value.trim() ? undefined : typed() }
}
