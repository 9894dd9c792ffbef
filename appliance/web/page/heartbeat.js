// @ts-check
// The heartbeat: whether its calls reach the monitoring service, and the form that sets its URL.
import { h } from './dom.js'
import { Refused, change, get } from './api.js'
import { want } from './store.js'
import { badge, hintLine, part, press, trouble } from './parts.js'
import { asks, notice, sure } from './form.js'
import { caFields, secretField } from './repository_forms.js'

/** @import { Values } from './guide.js' */
/** @typedef {import('../api_types.js').Heartbeat} Heartbeat */

/** @type {Record<string, string[]>} */
const badges = { reached: ['good', 'delivered'], failing: ['bad', 'not delivered'], silent: ['bad', 'silent'] }

export function heartbeat() {
  return part('Heartbeat', want('/v1/heartbeat'), (/** @type {Heartbeat} */ b) => [
    b.url ? stateOf(b) : h('p', { class: 'empty' },
      'A cluster without power or network sends no notification. A monitoring service notices that its calls stop.'),
    h('p', { class: 'row' }, editHeartbeat(), b.url && asks({
      text: 'Stop the heartbeat', key: 'remove-heartbeat', title: 'Stop the heartbeat',
      says: 'The URL is removed. Pause the check at the monitoring service right afterwards, or it raises an alarm. An earlier pause may end with the next call.',
      change: { method: 'DELETE', path: '/v1/heartbeat' }, cli: 'pmsapp heartbeat remove' }))])
}

/** @param {Heartbeat} b */
function stateOf(b) {
  const [tone, text] = badges[b.state] ?? ['quiet', 'no call yet']
  const why = b.state === 'silent' ? 'Hosts can use no volume, so the leader makes no calls.' : b.error
  return h('dl', {}, h('dt', {}, 'Calls'), h('dd', {}, `${b.url} every ${b.interval_seconds} seconds`),
    h('dt', {}, 'State'), h('dd', {}, badge(tone, text), why && hintLine(why)))
}

/** editHeartbeat is the button that sets or replaces the URL. */
export const editHeartbeat = () => press('Set the heartbeat URL…', () => get('/v1/heartbeat').then(openHeartbeatForm,
  e => notice('The heartbeat is not known', h('div', {}, trouble(e)))), false, 'POST /v1/heartbeat')

/**
 * openHeartbeatForm asks for the URL. If the first call fails, the form stays open.
 * @param {Heartbeat} now
 */
function openHeartbeatForm(now) {
  const says = `The leader calls it every ${now.interval_seconds} seconds while the cluster serves. ` +
    'Use a monitoring service outside this site, and let it raise an alarm after 3 minutes without a call.'
  sure('Set the heartbeat URL', says, {
    key: 'heartbeat', button: 'Save and call it', danger: false,
    fields: [{ name: 'url', label: 'Heartbeat URL', ...secretField,
      hint: 'The ping URL of Healthchecks, or the push URL of Uptime Kuma. It is not shown again.' },
    ...caFields(now.ca)],
    run: async (/** @type {Values} */ f) => {
      const { error } = await change('POST', '/v1/heartbeat', { url: f.url.trim(), ca: f.ca })
      const message = `the URL is saved, but the first call has failed: ${error}`
      if (error) throw new Refused(409, /** @type {any} */ ({ message }))
    },
    cli: (/** @type {Values} */ f) => `pmsapp heartbeat set URL${f.ca ? ' --ca FILE' : ''}`,
    done: () => notice('The first call was accepted', 'Check that the monitoring service shows it.'),
  })
}
