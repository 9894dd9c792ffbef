// @ts-check
// The form that changes the size and the reserve of a pool in a directory.
import { bytes, parseSize, shell } from './format.js'
import { form } from './form.js'
import { dialogButton } from './dialog.js'

/** @import { Pool } from '../api_types.js' */
/** @typedef {Record<string, string>} Values */

/**
 * boundField is the field for a size or a reserve, which stays as it is while the field is empty.
 * @param {string} name
 * @param {string} label
 * @param {number | undefined} present In bytes.
 * @param {string} meaning
 */
const boundField = (name, label, present, meaning) => ({
  name, label, optional: true,
  hint: `${meaning} Now: ${present ? bytes(present) : 'none'}. Type a size such as 200G, or "none".`,
  check: (/** @type {string} */ typed, /** @type {Values} */ all) => {
    if (!typed) return changed(all).length ? '' : 'Type a size, a reserve, or both.'

    return typed === 'none' || parseSize(typed) > 0 ? '' : 'Type a size with its unit, or "none".'
  },
})

/** @param {Values} f */
const changed = f => ['size', 'reserve'].filter(name => f[name])

/**
 * changePoolBounds is the button for that form. A pool on a device has none.
 * @param {string} node
 * @param {Pool} p
 */
export const changePoolBounds = (node, p) => !p.path.startsWith('/dev/') && dialogButton(`Size of ${p.path} of ${node}`, () => form({
  key: 'set-pool-bounds', button: 'Save',
  fields: [
    boundField('size', 'Size', p.bounds?.size, 'The most that the pool may take of its file system.'),
    boundField('reserve', 'Reserve', p.bounds?.reserve, 'How much of the file system the pool leaves free.'),
  ],
  send: (/** @type {Values} */ f) => ({
    path: '/v1/pools/bounds',
    body: { node, pool: p.id, ...Object.fromEntries(changed(f).map(name => [name, f[name] === 'none' ? 0 : parseSize(f[name])])) },
  }),
  cli: (/** @type {Values} */ f) => `pmsapp pool set ${shell(node)} ${shell(p.path)}${changed(f).map(name => ` --${name} ${shell(f[name])}`).join('')}`,
}), { text: 'Change the size', call: 'POST /v1/pools/bounds' })
