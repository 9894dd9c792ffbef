// @ts-check
// The settings of a pair of sites, the fields that its guides share with them, and the buttons that end a pair.
import { h } from './dom.js'
import { change } from './api.js'
import { asSize, bytes, fieldSize, flagSize, inDays, parseSize, shell } from './format.js'
import { press } from './parts.js'
import { may } from './roles.js'
import { asks, editing, form, sure } from './form.js'
import { card } from './widgets.js'
import { peerOf } from './standby_state.js'
import * as rules from './rules.js'
import { dialogButton } from './dialog.js'

/** @import { Values } from './guide.js' */
/** @import { Pair } from './standby_state.js' */

/** @param {string[]} all */
function checkAddresses(all) {
  const bad = all.find(a => !/^\S+:\d+\/?$/.test(a))
  return bad === undefined ? '' : `"${bad}" is no address with a port, such as 10.77.0.1:7443.`
}

/** @type {(label: string, hint: string, value?: string[]) => object} */
export const addressesField = (label, hint, value) => ({ name: 'addresses', label, type: 'lines', optional: true, value: value?.join('\n'), check: checkAddresses,
  hint: `One for each storage node, such as 10.77.0.1:7443. ${hint}` })

/** ownAddressesField says where the other site calls this one. */
export const ownAddressesField = () => addressesField('Addresses of this site in the VPN', 'Without any, the other site calls the nodes at their usual addresses. Its settings can change them later.')

/** @param {Values} f */
export const addressFlags = f => (f.addresses ?? []).map((/** @type {string} */ a) => ` --address ${shell(a)}`).join('')

/** @param {number} [limit] */
export const limitField = limit => ({ name: 'limit', label: 'Speed limit for each second', type: 'size', read: asSize, optional: true, value: limit ? fieldSize(limit) : '',
  hint: 'Such as 2M, which is about 17 Mbit/s. Without one, copies fill the line.',
  check: (/** @type {string} */ s) => rules.separator(s) || (s && !(parseSize(s) > 0) ? 'Type a number with a unit, such as 2M.' : '') })

/** @param {Values} f */
export const limitOf = f => parseSize(f.limit) || 0

/** @param {Values} f */
export const limitFlag = f => ` --limit ${limitOf(f) ? flagSize(limitOf(f)) : 0}`

/** @type {(keyof import('../api_types.js').StandbyKeep)[]} */
const keepRules = ['last', 'hourly', 'daily', 'weekly', 'monthly', 'yearly']

/** @param {string} s */
const checkNumber = s => /^\d+$/.test(s) ? '' : 'Type a number.'

/**
 * changedNumber is undefined for a field that has its present value.
 * @type {(typed: string, now?: number) => number | undefined}
 */
const changedNumber = (typed, now) => Number(typed) === (now ?? 0) ? undefined : Number(typed)

/** @param {Pair} p */
const settingsForm = p => ({
  key: 'standby-settings', button: 'Save',
  fields: [limitField(p.limit), addressesField('Addresses of the primary', '', p.addresses),
    { name: 'reserve_percent', label: 'Percent of each pool to leave free', value: p.reserve_percent, check: checkNumber },
    ...keepRules.map(rule => ({ name: `keep_${rule}`, sentAs: `keep.${rule}`, label: rule === 'last' ? 'Keep the last points' : `Keep ${rule} points`, value: p.keep?.[rule] ?? 0,
      check: checkNumber })),
    { name: 'keep_deleted_days', label: 'Keep a deleted volume for so many days', value: p.keep_deleted_days ?? 0, read: inDays, check: checkNumber, hint: '0 keeps it until you delete its point.' }],
  effects: (/** @type {Values} */ f) => keepRules.some(rule => Number(f[`keep_${rule}`]) < (p.keep?.[rule] ?? 0))
    ? ['The points that these rules do not keep are deleted when the next one is made.'] : [],
  send: (/** @type {Values} */ f) => ({ path: '/v1/standby/settings',
    body: { limit: limitOf(f), addresses: f.addresses, reserve_percent: changedNumber(f.reserve_percent, p.reserve_percent),
      keep_deleted_days: changedNumber(f.keep_deleted_days, p.keep_deleted_days), keep: Object.fromEntries(keepRules.map(rule => [rule, Number(f[`keep_${rule}`])])) } }),
  cli: (/** @type {Values} */ f) => `pmsapp standby set${limitFlag(f)}${addressFlags(f)} --reserve ${shell(f.reserve_percent || 'PERCENT')}` +
    ` --keep-deleted ${shell(f.keep_deleted_days || 'DAYS')}` +
    `${keepRules.map(rule => ` --keep-${rule} ${shell(f[`keep_${rule}`] || 'N')}`).join('')}`,
})

/** prunePoints shows what the retention would delete now, and asks. */
async function prunePoints() {
  /** @type {{pruned: {deleted?: string[], trimmed?: string[], bytes: number}}} */
  const { pruned: { deleted, trimmed, bytes: freed } } = await change('POST', '/v1/standby/settings', { prune: 'preview' })
  const effects = [deleted && `These points are deleted: ${deleted.join(', ')}.`, trimmed && `These points keep only their deleted volumes: ${trimmed.join(', ')}.`].filter(Boolean)

  sure('Apply the retention now', effects.length ? [...effects, `That frees up to ${bytes(freed)}.`] : ['The rules keep all points.'], {
    key: 'standby-prune', button: 'Apply the retention',
    send: () => ({ path: '/v1/standby/settings', body: { prune: 'now' } }), cli: () => 'pmsapp standby set --prune' })
}

/** @param {Pair} p */
const removeButton = p => asks({ text: 'End the pair', key: 'standby-remove', title: `End the pair with ${peerOf(p)}`,
  says: ['The standby gets no further recovery points, and keeps those that it has. An unused invitation ends, too.', 'End the pair at the other site as well.'],
  change: { method: 'DELETE', path: '/v1/standby' }, cli: 'pmsapp standby remove' })

/**
 * pairSettings is left out while the roles change, because ending the pair then could leave both sites without exports.
 * @param {Pair} p
 */
export const pairSettings = p => may('POST /v1/standby/settings') && !!p.every_seconds && ['invited', 'primary', 'standby'].includes(p.role) &&
  card('Settings', { icon: 'settings', key: 'settings' },
    p.role === 'standby' && dialogButton('Speed limit, addresses and retention', () => form(editing(settingsForm, p, '/v1/status', s => s.standby))),
    h('p', {}, p.role === 'standby' && [press('Apply the retention now…', prunePoints), ' '], removeButton(p)))

export const confirmPrimaryButton = () => asks({ text: 'Confirm this site', key: 'standby-confirm', title: 'Confirm that this site is the only primary',
  says: 'Hosts can use the volumes here, and this site stops asking the other one. If that serves them, too, guests write at both sites, and the writes of one will be lost.',
  change: { path: '/v1/standby/confirm' }, cli: 'pmsapp standby confirm' })
