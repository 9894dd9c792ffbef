// The settings for space: the limit of over-subscription, whether the trash is purged when a pool fills up, and the
// limits of plugins' tokens.
// @ts-check
import { h } from './dom.js'
import { path } from './api.js'
import { want } from './store.js'
import { and, bytes, fieldSize, parseSize, shell } from './format.js'
import { part, press } from './parts.js'
import { editing, form, sure } from './form.js'
import * as rules from './rules.js'
import { dialogButton } from './dialog.js'

/**
 * @typedef {import('../api_types.js').Space} Space
 * @typedef {import('../api_types.js').Access} Token
 */

const trashChoices = [['keeps', 'Keep deleted volumes until they expire'], ['gives-way', 'Purge the oldest volumes in the trash']]

/** space shows the settings, and the form that changes them. */
export function space() {
  return part('Space', want('/v1/space'), (/** @type {Space} */ now) => [
    h('dl', {}, h('dt', {}, 'Over-subscription'),
      h('dd', {}, now.over_subscription ? `The volumes in a pool may add up to ${now.over_subscription} times its size.` : 'There is no limit.',
        now.from === 'file' ? ' This comes from the configuration file of the leader.' : ''),
      h('dt', {}, 'In a full pool'),
      h('dd', {}, now.trash === 'keeps' ? 'The trash keeps its volumes until they expire.' : 'The oldest volumes in the trash are purged early.')),
    dialogButton('Change the settings for space', () => form(editing(settingsForm, now, '/v1/space')), { call: 'POST /v1/space' })])
}

/** @param {Space} now */
const settingsForm = now => ({
  key: 'space', button: 'Save', fields: [
    { name: 'times', sentAs: 'over_subscription', label: 'Limit of over-subscription', value: now.from === 'file' ? 'file' : String(now.over_subscription || 'none'),
      check: (/** @type {string} */ t) => ['file', 'none'].includes(t) || Number(t) >= 0.1 && Number(t) <= 1000 ? '' : 'Type a number from 0.1 to 1000, "none" or "file".',
      hint: 'How many times the size of a pool may be provisioned, such as 3. "none" is no limit, and "file" the value in the configuration file.' },
    { name: 'trash', label: 'When a pool is almost full', type: 'select', value: now.trash, options: trashChoices,
      hint: 'The trash is purged before any scheduled snapshot is deleted. Volumes with locked snapshots stay.' }],
  send: (/** @type {Record<string, string>} */ f) => ({ path: '/v1/space', body: { trash: f.trash, ...f.times === 'file' ? { from_file: true } : { over_subscription: f.times === 'none' ? 0 : Number(f.times) } } }),
  cli: (/** @type {Record<string, string>} */ f) => `pmsapp cluster space --over-subscription ${shell(f.times || 'TIMES')} --trash ${f.trash}`,
})

/**
 * limits says what a plugin's token may use.
 * @param {Token} t
 */
export const limits = t => !t.prefix ? '' : h('div', { class: 'hint' },
  t.quota ? `${bytes(t.quota_used ?? 0)} of a quota of ${bytes(t.quota)}` : 'No quota', t.hosts ? `; hosts: ${and(t.hosts)}` : '')

/**
 * limit is the button that changes the quota and the hosts of a plugin's token.
 * @param {Token} t
 */
export const limit = t => !t.prefix ? '' : [press('Limits…', () => sure(`Limits of ${t.name}`, [],
  editing(limitsForm, t, '/v1/access', (/** @type {Token[]} */ all) => all.find(x => x.name === t.name)))), ' ']

/** @param {Token} t */
const limitsForm = t => ({
  key: `limits-${t.name}`, button: 'Save', danger: false, fields: [
    { name: 'quota', label: 'Quota', type: 'size', optional: true, value: t.quota ? fieldSize(t.quota) : '', check: (/** @type {string} */ q) => q && rules.size(q),
      hint: `How large all volumes and shares whose names begin with ${t.prefix} may be together, such as 2T.` },
    { name: 'hosts', label: 'Hosts', type: 'lines', optional: true, value: (t.hosts ?? []).join('\n'),
      hint: `The hosts to which it may map volumes, besides those whose names begin with ${t.prefix}, one on each line. Without any, it may use hosts that nobody else uses.` }],
  send: (/** @type {{quota: string, hosts: string[]}} */ f) => ({ path: path('access', t.name), body: { quota: f.quota ? parseSize(f.quota) : 0, hosts: f.hosts } }),
  cli: (/** @type {{quota: string, hosts: string[]}} */ f) => [`pmsapp token set ${shell(t.name)}`, f.quota ? `--quota ${shell(f.quota.replace(/\s/g, ''))}` : '--no-quota',
    ...without(f.hosts, t.hosts).map(x => `--add-host ${shell(x)}`), ...without(t.hosts, f.hosts).map(x => `--remove-host ${shell(x)}`)].join(' '),
})

/** @type {(all?: string[], others?: string[]) => string[]} */
const without = (all = [], others = []) => all.filter(x => !others.includes(x))

/**
 * scratch says that a volume skips the trash, and offers to end that.
 * @param {{name: string, id: string, scratch?: boolean}} v
 */
export const scratch = v => !v.scratch ? '' : ['When it is deleted, it does not go to the trash. ',
  press('Keep…', () => sure(`Keep ${v.name}`, 'It becomes an ordinary volume, which goes to the trash when it is deleted.', {
    key: `keep-${v.id}`, button: 'Keep', danger: false,
    send: () => ({ path: path('volumes', v.name, 'keep') }), cli: () => `pmsapp volume make-permanent ${shell(v.name)}`,
  }))]
