// @ts-check
// The notification receivers (email, chat, webhooks): their list, and the form that saves one and sends it a test.
import { h } from './dom.js'
import { Refused, change, get, path } from './api.js'
import { want } from './store.js'
import { base64, count, freeName, shell } from './format.js'
import { badge, hintLine, part, press, table, trouble } from './parts.js'
import { asks, editing, notice, sure } from './form.js'
import { caFields, secretField } from './repository_forms.js'
import { rowActions } from './menu.js'

/** @import { Values } from './guide.js' */
/** @typedef {Record<string, any>} Receiver is an entry of GET /v1/notify. */

/**
 * kinds has the name of each kind of receiver, and the label and the hint of its address.
 * @type {Record<string, string[]>}
 */
const kinds = {
  mail: ['Email', 'SMTP server', 'Such as mail.example.com, or mail.example.com:465. Without a port, 587 is used.'],
  slack: ['Slack, Teams, Discord or Google Chat', 'Incoming webhook URL', 'Such as https://hooks.slack.com/services/…'],
  ntfy: ['ntfy', 'Topic URL', 'Such as https://ntfy.sh/TOPIC'],
  matrix: ['Matrix', 'Homeserver', 'Such as https://matrix.example.com'],
  webhook: ['Webhook (JSON, signed)', 'Address', 'Such as https://alerts.example.com/pmsapp'],
}

/** @param {Receiver} r */
const deliveryBadge = r => r.error ? [badge('bad', 'not delivered'), hintLine(r.error)] : r.waiting ? badge('busy', `${count(r.waiting, 'message')} waiting`)
  : r.state === 'reached' ? badge('good', 'delivered') : badge('quiet', 'not tested')

export const receivers = () => part('Notifications', want('/v1/notify'), (/** @type {Receiver[]} */ all) => [
  table('Receivers', ['Name', 'Sent to', 'Report', 'State', ''], all.map(r => ({ key: r.name, cells: [r.name, r.to || r.url, r.weekly ? 'weekly' : '', deliveryBadge(r),
    rowActions(r.name, editReceiver(r.name), testReceiver(r.name), asks({ text: 'Remove', key: `remove-notify-${r.name}`, title: `Remove ${r.name}`,
      says: 'It gets no more messages.', change: { method: 'DELETE', path: path('notify', r.name) }, cli: `pmsapp notify remove ${shell(r.name)}` }))] })),
  'Nobody is notified: problems appear only in the web interface. A receiver is an email address, a chat or a webhook.'), h('p', {}, editReceiver())])

/** @param {string} name */
export const testReceiver = name => asks({ text: 'Send test', key: `test-${name}`, title: `Send a test to ${name}`, says: 'It gets a test message now.', danger: false,
  change: { path: path('notify', name, 'test') }, cli: `pmsapp notify test ${shell(name)}` })

/**
 * editReceiver is the button that changes a receiver or, without a name, adds one. `proposed` has settings to begin
 * with.
 * @type {(name?: string, proposed?: Receiver) => any}
 */
export const editReceiver = (name, proposed) => press(name ? 'Change…' : 'Add a receiver…', () => get('/v1/notify').then((/** @type {Receiver[]} */ all) => {
  const find = (/** @type {Receiver[]} */ list) => list.filter(x => x.name === name).map(x => ({ ...x, ...proposed })).at(0)
  const r = find(all)

  if (r) sure(`Change ${r.name}`, [], editing(now => receiverForm(now, []), r, '/v1/notify', find))
  else sure('Add a receiver', [], receiverForm(undefined, all.map(x => x.name)))
}, e => notice('The receivers are not known', h('div', {}, trouble(e)))), false, 'POST /v1/notify')

const newSigningKey = () => `whsec_${base64(crypto.getRandomValues(new Uint8Array(32)))}`

/**
 * fieldsOf returns the fields of all kinds. Each is shown only for its kind.
 * @param {Receiver} [r]
 */
function fieldsOf(r) {
  const is = (/** @type {string} */ kind) => (/** @type {Values} */ f) => (r?.form ?? f.form) === kind
  const by = (/** @type {string} */ login) => (/** @type {Values} */ f) => f.login === login
  const kept = { ...secretField, sentAs: 'secret', optional: !!r, hint: r && 'Leave it empty to keep the current one.' }
  return [
    { name: 'form', label: 'Type', type: 'select', when: () => !r, options: Object.entries(kinds).map(([kind, [name]]) => [kind, name]) },
    { name: 'to', label: 'Email address', value: r?.to, when: is('mail') },
    ...Object.entries(kinds).map(([kind, [, label, hint]]) => ({ name: kind, sentAs: 'url', label, hint, value: r?.url, when: is(kind) })),
    { name: 'room', sentAs: 'to', label: 'Room ID', value: r?.to, when: is('matrix'), hint: 'Such as !abc:example.com' },
    { name: 'login', label: 'Login', type: 'select', when: is('mail'), value: r?.token_url ? 'oauth' : r && !r.user ? 'none' : 'password',
      options: [['password', 'User name and password'], ['oauth', 'Microsoft 365 or Google (OAuth 2)'], ['none', 'None']] },
    { name: 'user', label: 'User name', value: r?.user, optional: true, hint: 'For email, it is the email address by default.',
      when: (/** @type {Values} */ f) => f.login ? f.login !== 'none' : is('ntfy')(f) },
    { name: 'password', label: 'Password', ...kept, when: by('password') },
    { name: 'token_url', label: 'Token URL', value: r?.token_url, when: by('oauth'),
      hint: 'https://login.microsoftonline.com/TENANT/oauth2/v2.0/token or https://oauth2.googleapis.com/token' },
    { name: 'client_id', label: 'Client ID', value: r?.client_id, when: by('oauth') },
    { name: 'client_secret', label: 'Client secret', ...kept, when: by('oauth') },
    { name: 'refresh_token', label: 'Refresh token', ...secretField, optional: true, when: by('oauth'), hint: 'Google needs one for the mailbox.' },
    { name: 'token', label: 'Access token', ...kept, when: is('matrix') },
    { name: 'either', label: 'Password or token', ...kept, optional: true, when: is('ntfy') },
    { name: 'key', label: 'Signing key', ...kept, when: is('webhook'), ...r ? {} : { type: 'text', value: newSigningKey(), hint: 'Copy it now. It is not shown again.' } },
    ...caFields(r?.ca),
    { name: 'weekly', label: 'Send a report each Monday, even if the cluster is healthy', type: 'check', value: r ? r.weekly : true },
    { name: 'more', label: 'More settings', type: 'check', value: !!r?.from || !!r && r.least !== 'warning' },
    { name: 'from', label: 'Sender', value: r?.from, optional: true, when: (/** @type {Values} */ f) => f.more && is('mail')(f) },
    { name: 'least', label: 'Minimum severity', type: 'select', value: r?.least ?? 'warning', when: (/** @type {Values} */ f) => f.more,
      options: [['critical', 'Critical'], ['warning', 'Warning'], ['info', 'Info (all events)']] }]
}

/**
 * mailServer makes an address from the name of a server. Port 465 has TLS from the start, and all others STARTTLS.
 * @param {string} typed
 */
const mailServer = typed => !typed || typed.includes('://') ? typed : typed.endsWith(':465') ? `smtps://${typed}` : `smtp://${typed}${/:\d+$/.test(typed) ? '' : ':587'}`

/**
 * receiverForm asks for the settings of r, or of a new receiver. If the test fails, the form stays open, and
 * submitting it again updates the saved receiver.
 * @type {(r: Receiver | undefined, taken: string[]) => object}
 */
function receiverForm(r, taken) {
  let saved = r?.name
  /** @type {(f: Values) => Values} */
  const bodyOf = f => {
    const form = r?.form ?? f.form, isHidden = f[form] === r?.url && f[form].endsWith('/...'), secret = f.password || f.client_secret || f.token || f.either || f.key
    return Object.fromEntries(Object.entries({ name: saved || f.name || freeName(form, taken), form, change: !!saved,
      keep_url: isHidden, url: form === 'mail' ? mailServer(f.mail) : !isHidden && f[form], to: f.to || f.room, from: f.from,
      user: f.user || f.login === 'password' && (f.from || f.to), secret, drop_secrets: !!saved && !secret && (!r || f.login === 'none'),
      token_url: f.token_url, client_id: f.client_id, refresh_token: f.refresh_token, ca: f.ca, least: f.least, weekly: f.weekly }).filter(([, value]) => value))
  }
  return {
    key: 'receiver', button: 'Save and send a test', danger: false,
    fields: [...fieldsOf(r), { name: 'name', label: 'Name', optional: true, when: (/** @type {Values} */ f) => f.more && !saved }],
    run: async (/** @type {Values} */ f) => {
      const body = bodyOf(f)
      if (body.url?.endsWith('/...')) throw new Refused(400, /** @type {any} */ ({ field: 'url', message: 'Type the whole address.' }))
      saved = (await change('POST', '/v1/notify', body)).name
      await change('POST', path('notify', saved, 'test')).catch(e => {
        throw e.status !== 409 ? e : new Refused(e.status, /** @type {any} */ ({ message: 'The receiver is saved, but the test has failed.', hint: `Receiver ${e.message}` }))
      })
    },
    cli: (/** @type {Values} */ f) => commandOf(bodyOf(f)),
    done: () => notice('A test is on its way', 'The server has accepted the test message. Check that it has arrived.'),
  }
}

/** @param {Values} b  the body of the call */
const commandOf = b => [`pmsapp notify add ${shell(b.name)} ${shell(b.url ?? 'URL')}`,
  ...['form', 'to', 'from', 'user', 'token_url', 'client_id', 'least'].map(key => b[key] && `--${key.replace('_', '-')} ${shell(b[key])}`),
  b.secret && '--secret-file FILE', b.refresh_token && '--refresh-token-file FILE', b.ca && '--ca FILE', b.weekly && '--weekly', b.change && '--change',
  `&& pmsapp notify test ${shell(b.name)}`].filter(Boolean).join(' ')
