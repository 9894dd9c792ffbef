// Settings: the timeouts and what they mean for hosts. users.js has the users, and receivers.js who is notified.
import { h } from './dom.js'
import { get } from './api.js'
import { want } from './store.js'
import { count, shell, span } from './format.js'
import { badge, part, table, trouble } from './parts.js'
import { may } from './roles.js'
import { form } from './form.js'
import { receivers } from './receivers.js'
import { heartbeat } from './heartbeat.js'
import { clusterName } from './cluster_name.js'
import { webCertificate } from './web_certificate.js'
import { servesProxmox } from './proxmox.js'
import { drill } from './drill.js'
import { rights } from './operator_rights.js'
import { space } from './space_settings.js'
import { account, tokens, users } from './users.js'
import { manualLink } from './manual_links.js'
import { page } from './page_layout.js'
import { dialogButton } from './dialog.js'
import { hostTimeouts, mentionHosts } from './host_timeouts.js'

const profiles = [['esxi', 'ESXi'], ['proxmox', 'Proxmox'], ['xcp-ng', 'XCP-ng'], ['hyper-v', 'Hyper-V'],
  ['linux-multipath', 'Linux with multipath'], ['lan', 'Others, in a quiet network of their own']]

/** settings shows the tab that the address names. */
export const settings = () => page({
  title: 'Settings', href: '#/settings', toolbar: [h('a', { class: 'button', href: '#/start' }, 'First steps')],
  tabs: [
    { name: 'General', show: () => [receivers(), heartbeat(), clusterName(), webCertificate()] },
    { name: 'Users', show: () => [account(), may('GET /v1/users') && [users(), tokens(), rights()]] },
    { name: 'Space', show: space },
    { name: 'Failover', show: () => [forecast(), drill(!presumed()), timeouts(), hostTimeouts()] }],
})

const failures = { process: 'The process crashes', power: 'The machine loses power', hang: 'The machine hangs', link: 'The network fails' }

/** presumed returns the profile that fits the hosts, if nobody has set one and the usual one does not fit. */
const presumed = () => !want('/v1/tunables')?.profile && servesProxmox(want('/v1/status')) ? 'proxmox' : ''

function forecast() {
  return part('If the leader fails', want('/v1/tunables/forecast'), standstills)
}

/**
 * standstills says what guests notice of each failure. It names a timeout of the hosts only if that would expire.
 * @param {import('../api_types.js').Forecast} f
 */
function standstills(f) {
  const pauseOf = (/** @type {string} */ host) => Math.max(...f.failures.map(x => x.host_seconds?.[host] ?? 0))
  const known = Object.keys(f.failures[0]?.host_seconds ?? {}).map(host => `${host} (up to ${span(pauseOf(host))})`)
  const kind = f.failures[0]?.host_timers?.length ? profiles.find(([name]) => name === f.profile)?.[1] ?? f.profile
    : 'the clients of the shares'
  const hosts = known.join(', ') || kind
  const longest = Math.max(...f.failures.map(x => x.seconds))
  const outcome = x => !x.change ? badge('good', 'keep running')
    : [badge('bad', 'can get errors'), ` This timeout expires${x.hosts && x.seconds >= 0 ? ` at ${x.hosts.join(', ')}` : ''}: ${x.first}.`]
  const remedies = new Set(f.failures.map(x => x.change).filter(Boolean))

  return [f.failures.every(x => !x.change)
    ? h('p', { class: 'note good' }, `Guests keep running if the leader fails. Their I/O pauses for at most ${span(longest)}, and your hosts wait longer than that.`) : '',
  table('Failures of the leader', ['Failure', 'I/O pause', 'Guests'], f.failures.map(x => ({ key: x.kind, cells: [
    failures[x.kind] ?? x.kind, x.seconds < 0 ? 'until the node is back' : `up to ${span(x.seconds)}`, outcome(x)] }))),
  [...remedies].map(change => h('p', {}, `Remedy: ${change}.`)),
  h('p', { class: 'hint' }, `This forecast is for these hosts: ${hosts}.`),
  (f.warnings ?? []).map(w => h('p', { class: 'error' }, w))]
}

/**
 * replaced names the tuned values that a profile would replace.
 * @param {import('../api_types.js').Forecast} f
 */
function replaced(f) {
  return f.replaces ? h('p', { class: 'error' }, `This profile replaces these tuned values: ${f.replaces.join(', ')}.`) : ''
}

/**
 * profile is the form that sets all timeouts for a kind of host. Beside it, the page shows how long such hosts would
 * wait for a new leader.
 */
function profile(now) {
  const beside = h('div', { 'aria-live': 'polite' })
  const look = async name => {
    const f = await get(`/v1/tunables/forecast?profile=${encodeURIComponent(name)}`).catch(refused => ({ refused }))
    if (e.querySelector('select').value === name) beside.replaceChildren(...(f.refused ? [trouble(f.refused)] : [replaced(f), standstills(f)]).flat(Infinity))
  }
  const e = h('div', {}, form({
    key: 'profile', button: 'Apply',
    fields: [{ name: 'profile', label: 'Hosts', type: 'select', value: now, options: profiles }],
    send: f => ({ path: '/v1/tunables', body: f }), cli: f => `pmsapp tune profile ${f.profile}`, done: mentionHosts,
  }), beside)
  e.addEventListener('input', ev => look(ev.target.value))
  look(e.querySelector('select').value)
  return e
}

/** common returns the timeouts without those of single hosts. */
const common = t => t.timeouts.filter(x => !x.host)

/** summary says how many timeouts do not have their default. */
function summary(t) {
  const n = common(t).filter(x => x.from !== 'default').length
  return `${count(common(t).length, 'timeout')}, ${n ? `${n} changed` : 'all with their defaults'}`
}

function timeouts() {
  return part('Timeouts', want('/v1/tunables'), t => [
    h('p', {}, 'The defaults suit most sites. ', manualLink('TIMEOUTS', 'When to change a timeout', {})),
    (t.contradictions ?? []).map(c => h('p', { class: 'error' }, c)),
    h('details', { 'data-key': 'timeouts' }, h('summary', {}, summary(t)), table('Timeouts', ['Timeout', 'Value', 'Set by', 'Range'], common(t).map(x => ({ key: x.name, cells: [
      x.name, x.value,
      { cluster: `cluster${x.by ? `: ${x.by}` : ''}`, file: "the leader's configuration file", default: 'default' }[x.from] ?? x.from, x.range] })))),
    dialogButton('Apply a profile for your hosts', () => profile(t.profile || presumed()), { call: 'POST /v1/tunables' }),
    dialogButton('Change one timeout', () => form({
      key: 'timeout', button: 'Save', done: mentionHosts,
      fields: [{ name: 'name', label: 'Timeout', type: 'select', options: common(t).map(x => [x.name, `${x.name}: ${x.value}`]) },
        { name: 'value', sentAs: 'set', label: 'Value', hint: 'A number with a unit: 500ms, 10s, 2m. Type "reset" to use the value of the configuration files again.' }],
      send: f => ({ path: '/v1/tunables', body: f.value === 'reset' ? { reset: [f.name] } : { set: { [f.name]: f.value } } }),
      cli: f => f.value === 'reset' ? `pmsapp tune reset ${f.name}` : `pmsapp tune set ${f.name}=${shell(f.value || 'VALUE')}`,
    }), { call: 'POST /v1/tunables' })])
}
