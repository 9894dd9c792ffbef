// Settings: the timeouts and what they mean for hosts, and who is notified. users.js has the users and their roles.
import { h } from './dom.js'
import { get, path } from './api.js'
import { want } from './store.js'
import { count, shell, span } from './format.js'
import { badge, fold, part, press, table, trouble } from './parts.js'
import { may } from './roles.js'
import { form, sure } from './form.js'
import { drill } from './drill.js'
import { rights } from './rights.js'
import { space } from './space.js'
import { account, tokens, users } from './users.js'

const profiles = [['esxi', 'ESXi'], ['proxmox', 'Proxmox'], ['xcp-ng', 'XCP-ng'], ['hyper-v', 'Hyper-V'],
  ['linux-multipath', 'Linux with multipath'], ['lan', 'Others, in a quiet network of their own']]

export function settings() {
  return h('div', {}, h('h1', {}, 'Settings'), account(), may('admin') && [users(), rights()], receivers(), space(), forecast(), drill(), timeouts(), may('admin') && tokens())
}

const failures = { process: 'The process crashes', power: 'The machine loses power', hang: 'The machine hangs', link: 'The network is cut' }

function forecast() {
  return part('If the leader fails', want('/v1/tunables/forecast'), standstills)
}

const standstills = f => [h('p', {}, 'The longest pause of I/O that hosts can see, and which of their own timeouts would expire first:'),
  table('Failures of the leader', ['Failure', 'Pause of I/O', 'First timeout on the host', 'Remedy'], f.failures.map(x => ({ key: x.kind, cells: [
    failures[x.kind] ?? x.kind, x.seconds < 0 ? badge('bad', 'until the node is back') : `up to ${span(x.seconds)}`, x.first || 'nothing', x.change ?? ''] }))),
  (f.warnings ?? []).map(w => h('p', { class: 'error' }, w))]

/**
 * profile is the form that sets all timeouts for a kind of host. Beside it, the page shows how long such hosts would
 * wait for a new leader.
 */
function profile(now) {
  const beside = h('div', { 'aria-live': 'polite' })
  const look = async name => {
    const f = await get(`/v1/tunables/forecast?profile=${encodeURIComponent(name)}`).catch(refused => ({ refused }))
    if (e.querySelector('select').value === name) beside.replaceChildren(...(f.refused ? [trouble(f.refused)] : standstills(f)).flat(Infinity))
  }
  const e = h('div', {}, form({
    key: 'profile', button: 'Apply',
    fields: [{ name: 'profile', label: 'Hosts', type: 'select', value: now, options: profiles }],
    send: f => ({ path: '/v1/tunables', body: f }), cli: f => `pmsapp tune profile ${f.profile}`,
  }), beside)
  e.addEventListener('input', ev => look(ev.target.value))
  look(e.querySelector('select').value)
  return e
}

/** summary says how many timeouts do not have their default. */
function summary(t) {
  const n = t.timeouts.filter(x => x.from !== 'default').length
  return `${count(t.timeouts.length, 'timeout')}, ${n ? `${n} changed` : 'all with their defaults'}`
}

function timeouts() {
  return part('Timeouts', want('/v1/tunables'), t => [
    (t.contradictions ?? []).map(c => h('p', { class: 'error' }, c)),
    h('details', { 'data-key': 'timeouts' }, h('summary', {}, summary(t)), table('Timeouts', ['Timeout', 'Value', 'Set by', 'Range'], t.timeouts.map(x => ({ key: x.name + (x.host ?? ''), cells: [
      x.host ? `${x.name} for ${x.host}` : x.name, x.value,
      { cluster: `cluster${x.by ? `: ${x.by}` : ''}`, file: "the leader's configuration file", default: 'default' }[x.from] ?? x.from, x.range] })))),
    fold('profile', 'Apply a profile for your hosts', () => profile(t.profile), 'admin'),
    fold('timeout', 'Change one timeout', () => form({
      key: 'timeout', button: 'Save',
      fields: [{ name: 'name', label: 'Timeout', type: 'select', options: t.timeouts.filter(x => !x.host).map(x => [x.name, `${x.name}: ${x.value}`]) },
        { name: 'value', sentAs: 'set', label: 'Value', hint: 'A number with a unit: 500ms, 10s, 2m. Type "reset" to use the value of the configuration files again.' }],
      send: f => ({ path: '/v1/tunables', body: f.value === 'reset' ? { reset: [f.name] } : { set: { [f.name]: f.value } } }),
      cli: f => f.value === 'reset' ? `pmsapp tune reset ${f.name}` : `pmsapp tune set ${f.name}=${shell(f.value || 'VALUE')}`,
    }), 'admin')])
}

const forms = [['mail', 'Mail'], ['webhook', 'Webhook (JSON, signed)'], ['slack', 'Slack'], ['ntfy', 'ntfy'], ['matrix', 'Matrix']]

/**
 * reached shows whether messages arrive at a receiver. A leader of an older release does not say whether there were any
 * yet.
 */
const reached = r => r.error ? [badge('bad', 'not reached'), ' ', r.error] : r.waiting ? badge('busy', `${count(r.waiting, 'message')} waiting`)
  : r.state === 'reached' ? badge('good', 'reached') : badge('quiet', r.state === 'untried' ? 'not tested' : 'no error')

function receivers() {
  return part('Notifications', want('/v1/notify'), list => [
    table('Receivers', ['Name', 'Sent to', 'Report', 'State', ''], list.map(r => ({ key: r.name, cells: [r.name, `${r.form} ${r.to || r.url}`,
      r.weekly ? 'weekly' : '', reached(r), [press('Send test…', test(r)), ' ', press('Remove…', remove(r), false, 'admin')]] })), 'Nobody is notified. Problems are shown on this page only.'),
    fold('receiver', 'Add a receiver', newReceiver, 'admin')])
}

/** newReceiver is the form for a receiver of messages. */
export const newReceiver = () => form({
  key: 'receiver', button: 'Add receiver',
  fields: [{ name: 'name', label: 'Name', hint: 'Such as on-call' }, { name: 'form', label: 'Type', type: 'select', options: forms },
    { name: 'url', label: 'Server', hint: 'For mail smtps://mail.example.com or smtp://mail.example.com:587. For all others the https:// address.' },
    { name: 'to', label: 'To', optional: true, hint: 'A mail address, or a Matrix room' },
    { name: 'user', label: 'User name on the server', optional: true },
    { name: 'token_url', label: 'Address that gives access tokens', optional: true, when: f => f.form === 'mail',
      hint: 'Needed for Microsoft 365 and Google, which take no passwords: https://login.microsoftonline.com/TENANT/oauth2/v2.0/token or https://oauth2.googleapis.com/token.' },
    { name: 'client_id', label: 'Client ID of the registered application', when: f => f.token_url },
    { name: 'secret', label: 'Password, token or client secret', type: 'password', optional: true },
    { name: 'refresh_token', label: 'Refresh token', type: 'password', optional: true, when: f => f.token_url, hint: 'Google needs one for the mailbox.' },
    { name: 'least', label: 'Events', type: 'select', value: 'warning', options: [['critical', 'Critical'], ['warning', 'Warnings and critical'], ['info', 'All']] },
    { name: 'weekly', label: 'Send a report each Monday, even if all is well', type: 'check' }],
  send: f => ({ path: '/v1/notify', body: Object.fromEntries(Object.entries(f).filter(([, value]) => value)) }),
  cli: f => `pmsapp notify add ${shell(f.name || 'NAME')} ${shell(f.url || 'URL')} --form ${f.form}` +
    `${f.to ? ` --to ${shell(f.to)}` : ''}${f.user ? ` --user ${shell(f.user)}` : ''}` +
    `${f.token_url ? ` --token-url ${shell(f.token_url)} --client-id ${shell(f.client_id || 'ID')}` : ''}` +
    `${f.refresh_token ? ' --refresh-token-file FILE' : ''} --least ${f.least}${f.weekly ? ' --weekly' : ''}`,
})

const test = r => () => sure(`Send a test to ${r.name}`, 'It gets a test message now.', {
  key: `test-${r.name}`, button: 'Send', danger: false, fields: [],
  send: () => ({ path: path('notify', r.name, 'test') }), cli: () => `pmsapp notify test ${shell(r.name)}`,
})

const remove = r => () => sure(`Remove ${r.name}`, 'It gets no more messages.', {
  key: `remove-notify-${r.name}`, button: 'Remove', fields: [], send: () => ({ method: 'DELETE', path: path('notify', r.name) }), cli: () => `pmsapp notify remove ${shell(r.name)}`,
})
