// @ts-check
// The classes of pools: how much space each has, and the forms that name one for a pool or a volume.
import { h } from './dom.js'
import { path } from './api.js'
import { bytes, shell } from './format.js'
import { bar, table } from './parts.js'
import { form } from './form.js'
import { dialogButton } from './dialog.js'

/** @import { Capacity, Pool, Status } from '../api_types.js' */
/** @typedef {Record<string, string>} Values */

/**
 * namedClasses returns the classes that pools have.
 * @param {Status} s
 */
const namedClasses = s => (s.classes ?? []).filter(c => c.class !== 'any')

/** @param {Capacity} c */
const availableText = c => c.class !== 'any' && (c.nodes ?? 0) < c.replicas ? 'only one node has this class'
  : c.full ? 'nothing: a volume is in a full pool' : `${bytes(c.free)} with ${c.replicas === 1 ? '1 replica' : `${c.replicas} replicas`}`

/**
 * classSpace shows how much hosts can still write to each class.
 * @param {Status} s
 */
export const classSpace = s => s.classes?.length ? h('section', {}, h('h2', {}, 'Space'),
  table('Classes', ['Class', 'Used', 'Available', 'Largest new volume'], s.classes.map(c => ({ key: c.class, cells: [
    c.class === 'any' ? 'all pools' : c.class, c.size ? bar(`Class ${c.class}`, c.size - c.free, c.size) : '', availableText(c), bytes(c.largest)] })), '')) : ''

/**
 * classField is the field in which users choose a class for a volume.
 * @param {Status} s
 * @param {string} value
 * @param {string} any the text of the option that names no class
 */
const classField = (s, value, any) => ({ name: 'class', label: 'Class', type: 'select', value, options: [['any', any],
  ...namedClasses(s).map(c => [c.class, `${c.class}: ${availableText(c)}`]),
  ...value === 'any' || namedClasses(s).some(c => c.class === value) ? [] : [[value, `${value}: no pool has this class`]]] })

/**
 * newClass has the field, the part of the request and the flag that give a new volume or share a class. The field is
 * hidden while there is nothing to choose.
 * @param {Status} s
 */
export const newClass = s => ({
  field: { ...classField(s, 'any', 'the fastest one with enough free space'), when: () => (s.classes ?? []).length > 1 },
  body: (/** @type {Values} */ f) => f.class && f.class !== 'any' ? { class: f.class } : {},
  flag: (/** @type {Values} */ f) => f.class && f.class !== 'any' ? ` --class ${shell(f.class)}` : '',
})

/**
 * changeClass is the form that moves a volume or a share to another class.
 * @param {{id: string, name: string, class?: string, share?: boolean}} v
 * @param {Status | undefined} s
 */
export const changeClass = (v, s) => s && (v.class || namedClasses(s).length) ? dialogButton(`Class of ${v.name}`, () => form({
  key: `set-class-${v.id}`, button: 'Change class',
  fields: [{ ...classField(s, v.class ?? 'any', 'any: it stays where it is'), hint: 'The data moves to pools of this class. Guests need not be stopped.' }],
  send: (/** @type {Values} */ f) => ({ path: path('volumes', v.name, 'class'), body: f }),
  cli: (/** @type {Values} */ f) => `pmsapp ${v.share ? 'share' : 'volume'} set ${shell(v.name)} --class ${shell(f.class)}`,
}), { text: 'Change the class' }) : ''

/**
 * classOf returns the class that a volume names, or else the classes of the pools that hold it.
 * @param {{class?: string, replicas: {class?: string}[]}} v
 */
export function classOf(v) {
  const lies = [...new Set(v.replicas.flatMap(r => r.class ?? []))].sort().join(', ')
  if (!v.class) return lies ? `any (on ${lies})` : ''
  return v.replicas.every(r => r.class === v.class) ? v.class : `${v.class} (not moved yet)`
}

/** poolClassField is the field in which users type the class of a pool. */
export const poolClassField = { name: 'class', label: 'Class', optional: true,
  hint: 'ssd, hdd or any other word. If it is empty, the class is detected, but virtual disks often report themselves as hard disks.',
  check: (/** @type {string} */ x) => /^([a-z0-9][a-z0-9_-]{0,31})?$/.test(x) ? '' : 'Type at most 32 lower-case letters (a to z), digits, - and _.' }

/**
 * changePoolClass is the button that gives a pool another class.
 * @type {(node: string, p: Pool) => any}
 */
export const changePoolClass = (node, p) => dialogButton(`Class of ${p.path} of ${node}`, () => form({
  key: 'set-pool-class', button: 'Change class',
  fields: [{ ...poolClassField, value: p.class_named ? p.class : '' }, { name: 'note', type: 'note', label: 'Volumes that name another class move out of the pool.' }],
  send: (/** @type {Values} */ f) => ({ path: path('nodes', node, 'pool-class'), body: { pool: p.id, class: f.class || 'auto' } }),
  cli: (/** @type {Values} */ f) => `pmsapp pool set ${shell(node)} ${shell(p.path)} --class ${shell(f.class || 'auto')}`,
}), { text: 'Change the class', call: 'POST /v1/nodes/{name}/pool-class' })
