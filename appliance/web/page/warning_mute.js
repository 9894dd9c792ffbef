// @ts-check
// The buttons that put a warning aside, and end that.
import { path } from './api.js'
import { shell } from './format.js'
import { press, sentence } from './parts.js'
import { asks, sure } from './form.js'

/** @import { Alert, Values } from './guide.js' */

const secondsOfDay = 24 * 60 * 60

/** @type {(a: Alert) => {name?: string, node?: string}} */
const subjectOf = a => ({ name: a.subject?.name, node: a.subject?.node })

/** @type {(a: Alert) => string} */
const commandOf = a => ['pmsapp warning mute', a.kind,
  ...Object.entries(subjectOf(a)).flatMap(([flag, value]) => value ? [`--${flag}`, shell(value)] : [])].join(' ')

/** @type {(days: string) => string} */
const checkDays = days => /^\d+$/.test(days) && +days >= 1 && +days <= 30 ? '' : 'Type a number from 1 to 30.'

/** @type {(a: Alert) => any} */
const beginButton = a => press('Mute…', () => sure('Mute this warning', [sentence(a.text),
  a.likewise ? `This mutes it only for ${a.subject?.name}.` : '',
  'It returns after this time, or if it gets worse. The receivers are told of the mute.'].filter(Boolean), {
  key: `mute-${commandOf(a)}`, button: 'Mute', danger: false,
  fields: [{ name: 'days', label: 'Days', value: '7', check: checkDays }],
  send: (/** @type {Values} */ f) => ({
    path: path('warnings', a.kind, 'mute'), body: { ...subjectOf(a), seconds: Number(f.days) * secondsOfDay } }),
  cli: (/** @type {Values} */ f) => `${commandOf(a)} --for ${shell(`${f.days}d`)}`,
}), false, 'POST /v1/warnings/{kind}/mute')

/** @type {(a: Alert) => any} */
const endButton = a => asks({ text: 'End the mute', key: `unmute-${commandOf(a)}`, title: 'End the mute',
  says: 'The warning counts again.', cli: `${commandOf(a)} --end`,
  change: { path: path('warnings', a.kind, 'mute'), body: { ...subjectOf(a), end: true } } })

/** @type {(a: Alert) => any} */
export const muteButton = a => a.muted_until ? endButton(a) : a.guidance?.may_be_muted ? beginButton(a) : ''
