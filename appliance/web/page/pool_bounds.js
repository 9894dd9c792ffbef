// @ts-check
// The form that changes the size and the reserve of a pool in a directory or on a thin volume.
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
 * changePoolBounds is the button for that form. A pool on any other device has none.
 * @param {string} node
 * @param {Pool} p
 * @param {string} [text] What the button says.
 */
export const changePoolBounds = (node, p, text = 'Change the size') => (!p.path.startsWith('/dev/') || p.bounds?.on_thin_volume) && dialogButton(`Size of ${p.path} of ${node}`, () => form({
  key: 'set-pool-bounds', button: 'Save',
  fields: [
    boundField('size', 'Size', p.bounds?.size, p.bounds?.automatic_size ? 'The pool sizes itself, but never takes more than this.' : 'The most that the pool may take.'),
    boundField('reserve', 'Reserve', p.bounds?.reserve, 'How much of its file system or thin pool it leaves free.'),
  ],
  send: (/** @type {Values} */ f) => ({
    path: '/v1/pools/bounds',
    body: { node, pool: p.id, ...Object.fromEntries(changed(f).map(name => [name, f[name] === 'none' ? 0 : parseSize(f[name])])) },
  }),
  cli: (/** @type {Values} */ f) => `pmsapp pool set ${shell(node)} ${shell(p.path)}${changed(f).map(name => ` --${name} ${shell(f[name])}`).join('')}`,
}), { text, call: 'POST /v1/pools/bounds' })
