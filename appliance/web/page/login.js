import { h } from './dom.js'
import { change, Refused } from './api.js'
import { pages, sentence, trouble } from './parts.js'
import { form } from './form.js'
import { manualLink } from './manual_links.js'

/** logo is the address of the product's sign. */
export const logo = new URL('./icon.svg', import.meta.url).href

/** logins tells the other tabs who has logged in. They share the cookie, and would otherwise go on under that session. */
export const logins = new BroadcastChannel('logins')

const field = (id, label, props, hint) => h('div', { class: 'field' }, h('label', { for: id }, label),
  h('input', { id, name: id, ...props, 'aria-describedby': `${id}-hint` }), h('span', { class: 'hint', id: `${id}-hint` }, hint))

/** whole shows a command without breaking it at its hyphens. */
const whole = text => h('code', { class: 'whole' }, text)

/** tokenAdvice says how to log in while no node leads. */
const tokenAdvice = () => [' Without a quorum no password works. Leave the user empty, and paste the admin token, or what this prints on this node: ',
  whole('cat /var/lib/pmsapp/node.token')]

const help = () => h('details', { class: 'hint' }, h('summary', {}, 'Cannot log in?'),
  h('p', {}, 'The admin token is on the node where it was made last, usually the first one: ', whole('cat /var/lib/pmsapp/admin.token')),
  h('p', {}, 'If it is lost, this makes a new one on any node: ', whole('pmsapp admin token --new')),
  h('p', {}, 'Without a quorum, use the token of this node: ', whole('cat /var/lib/pmsapp/node.token')),
  h('p', {}, 'On an appliance, log in to the console as ', whole('token'), '.'))

/**
 * enrol returns the steps by which a user sets up the second factor that the cluster requires. They keep the key of the
 * login form, so that no other one is shown meanwhile.
 */
async function enrol(credentials, began) {
  const { confirmKey, newKey, showKey, showRecoveryCodes } = await import('./second_factor_setup.js')
  const key = await newKey(credentials)
  const done = ({ recovery_codes: codes, ...who }) => {
    const next = h('button', { type: 'button', class: 'main', onclick: () => began(who) }, 'I have saved them')
    e.replaceChildren(h('h1', {}, 'Save your recovery codes'), showRecoveryCodes(codes), h('div', { class: 'end' }, next))
    e.querySelector('button').focus()
  }
  const e = h('div', { 'data-key': 'login', class: 'login' }, h('h1', {}, 'Set up a second factor'),
    h('p', {}, 'This cluster requires a code from an authenticator app at each login.'), showKey(key), form({ ...confirmKey(credentials, key, false), done }))
  return e
}

/**
 * login is the form to log in. why is a reason to show, if there is one. began(who) is called when the user is logged
 * in.
 */
export function login(began, why = '') {
  const said = h('div', { 'aria-live': 'polite' })
  const button = h('button', { class: 'main' }, 'Log in')
  const code = field('code', 'Code', { autocomplete: 'one-time-code', autocapitalize: 'none', spellcheck: 'false' },
    ['The six digits from your authenticator app, or a recovery code. If both are lost, an admin can reset your second factor, or root on a node: ',
      whole('pmsapp second-factor remove NAME')])
  code.hidden = true
  const f = h('form', { 'data-key': 'login', class: 'login' }, h('h1', { class: 'home' }, h('img', { src: logo, alt: '' }), 'pmsApp'), h('p', { class: why ? '' : 'empty' }, why || `Log in to ${location.hostname}`),
    field('user', 'User', { autocomplete: 'username', autocapitalize: 'none', spellcheck: 'false' }, 'Leave this empty to log in with the admin token.'),
    field('password', 'Password or token', { type: 'password', autocomplete: 'current-password' }), code, said,
    h('div', { class: 'end' }, button), help(),
    h('p', { class: 'manual-links' }, manualLink('', 'Manual'), ' · ', manualLink('RECOVERY', 'Troubleshooting and recovery')))
  f.user.oninput = () => {
    code.hidden = true
    f.code.value = ''
  }
  let attempts = 0
  f.onsubmit = async e => {
    e.preventDefault()
    const attempt = ++attempts
    const user = f.user.value.trim(), secret = f.password.value
    const tell = (text, props = {}) => said.replaceChildren(h('p', props, text))
    let who, wrong = f.password
    button.disabled = true
    try {
      who = await change('POST', '/session', user ? { user, password: secret, code: f.code.value } : { token: secret.replace(/[\s>"']/g, '') },
        () => {
          if (attempt !== attempts) throw new Error('The user has made another attempt.')

          button.disabled = false // so that a token need not wait for the end of these repetitions
          tell(['This node does not answer, or the cluster is electing a leader. Trying again …', user && tokenAdvice()])
        })
    } catch (e) {
      if (attempt !== attempts) return
      if (e.field === 'code' || e.code === 'wait' && !code.hidden) wrong = f.code
      if (e.reason === 'code-needed' && code.hidden) {
        code.hidden = false
        said.replaceChildren()
      } else if (e.reason === 'enrolment-needed') {
        await enrol({ user, password: secret }, began).then(steps => {
          f.replaceWith(steps)
          wrong = steps.querySelector('input')
        }, failed => said.replaceChildren(trouble(failed)))
      } else {
        tell(e instanceof Refused ? [sentence(e.message), ' ', sentence(e.hint), e.code === 'no-leader' && user && tokenAdvice()]
          : ['This node does not answer. ', pages() || 'Try the web interface of another node.'], { class: 'error', role: 'alert' })
      }
    } finally {
      button.disabled = false
    }
    if (who) return began(who)
    wrong.focus()
    wrong.select()
  }
  return f
}
