// The page of a machine that is no node yet. It asks for the claim code, and then shows the form of the set-up
// (setupform.js).
import { h } from './dom.js'
import { Refused, get } from './api.js'
import { line, sentence, trouble } from './parts.js'
import { plan, post } from './setupform.js'

const main = document.getElementById('main')

/** say replaces what the page shows, and moves the focus and the view to its top. */
function say(...parts) {
  main.replaceChildren(...parts)
  main.focus()
  scrollTo(0, 0)
}

/** claim asks for the claim code. */
function claim() {
  const said = h('div', { 'aria-live': 'polite' })
  const f = h('form', { class: 'login' }, h('h1', {}, 'Set up this machine'),
    h('div', { class: 'field' }, h('label', { for: 'code' }, 'Claim code'),
      h('input', { id: 'code', name: 'code', autocomplete: 'off', autocapitalize: 'characters', spellcheck: 'false', 'aria-describedby': 'code-hint' }),
      h('span', { class: 'hint', id: 'code-hint' }, 'The code has four groups of four characters. It is shown on the console of the machine, in the terminal where ',
        h('code', {}, 'pmsapp setup'), ' runs, or by ', h('code', { class: 'whole' }, 'journalctl -u pmsapp-setup'), '.')),
    said, h('div', { class: 'end' }, h('button', { class: 'main' }, 'Continue')))
  f.onsubmit = async e => {
    e.preventDefault()
    const r = await fetch('/session', {
      method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify({ token: f.code.value.trim() || ' ' }),
    }).catch(() => null)
    if (r?.ok) return begin()
    const error = (await r?.json().catch(() => null))?.error ?? { message: 'This machine does not answer' }
    said.replaceChildren(h('p', { class: 'error', role: 'alert' }, sentence(error.message), ' ', sentence(error.hint)))
    f.code.focus()
  }
  say(f)
  f.code.focus()
}

/** begin shows the form of the set-up, or asks for the claim code if the machine wants it. */
async function begin() {
  try {
    const machine = await get('/v1/setup')
    say(plan(machine, (made, isReinstalled) => ready(made, machine, isReinstalled)))
  } catch (e) {
    if (e.status === 401) claim()
    else say(trouble(e), h('button', { onclick: begin }, 'Try again'))
  }
}

/**
 * ready shows the end of the set-up. The first node of a new cluster starts only when the user has saved its admin
 * token. If the page is closed before that, or the answer never arrives, the user sets the machine up once more.
 */
function ready(made, machine, isReinstalled) {
  const said = h('div', { 'aria-live': 'polite' })
  const go = h('button', { class: 'main' }, made.token ? 'I have saved the token: start the node' : 'Open the web interface of the node')
  go.onclick = async () => {
    go.disabled = true
    try {
      if (made.token) await post('/v1/setup/start', { cluster: made.cluster })
    } catch (e) {
      if (e instanceof Refused) { // without an answer, the node may have started
        said.replaceChildren(trouble(e), h('button', { type: 'button', onclick: () => location.reload() }, 'Reload this page'))
        return
      }
    }
    said.replaceChildren(h('p', {}, 'The node is starting …'))
    await answers(made)
    location.hash = isReinstalled ? '' : '#/start' // after a reinstallation, the overview says what is left to repair
    location.reload()
  }
  say(h('section', {}, h('h1', {}, made.token ? `${made.name} is ready` : `${made.name} has joined the cluster`),
    made.token ? [h('p', {}, 'This is the admin token of the new cluster. Whoever has it can do everything. Save it now where you keep passwords: it is not shown again.'),
      line(made.token)] : h('p', {}, 'The node is starting.'),
    made.lost_pools ? h('p', { class: 'error' }, `These former pools are not on this machine: ${made.lost_pools.join(', ')}. ` +
      'Connect or mount their disks. If they are lost, follow the guide "Replace a disk" in the web interface of the node.') : '',
    made.network_warning ? h('p', { class: 'error' }, made.network_warning) : '',
    lasting(machine), forFirewall(made), forProxmox(made, machine),
    certificate(made.fingerprint), said, go))
}

/**
 * certificate says how to check the certificate of the node's page. Its fingerprint may be unknown until the node runs.
 */
const certificate = fingerprint => fingerprint ? h('div', {},
  h('p', {}, 'The web interface of the node has a different certificate from this page, so your browser warns you once more. Copy this SHA-256 fingerprint now, and compare it with the one that your browser shows then:'),
  line(fingerprint)) : h('p', {},
  'The web interface of the node has a different certificate from this page, so your browser warns you once more. To check that certificate, compare its SHA-256 fingerprint with the one that ',
  h('code', { class: 'whole' }, 'pmsapp setup'), ' prints when the node has started: in its terminal, or by ', h('code', { class: 'whole' }, 'journalctl -u pmsapp-setup'), '.')

/** forFirewall gives the command that adds the rules which the firewall of Proxmox lacks. */
const forFirewall = made => made.firewall
  ? h('div', {}, h('p', {}, 'Paste this line on this host, even if the firewall of Proxmox is off. Without these rules, the I/O of guests hangs when somebody switches it on.'),
    line(made.firewall))
  : ''

/** forProxmox gives the command that adds the cluster as a storage, if this machine is a Proxmox host. */
const forProxmox = (made, machine) => made.proxmox
  ? h('div', {}, h('p', {}, 'When all nodes have joined, and every Proxmox host has the package pmsapp-proxmox, paste this line on one host that is a node. The terminal of the set-up shows it, too.'),
    line(made.proxmox))
  : machine.proxmox && made.token
    ? h('p', { class: 'error' }, 'The plugin for Proxmox needs a virtual address, and this cluster has none. To enter one, reload this page before you start the node.')
    : ''

/** lasting says what runs the node. Without a service, the node ends with the terminal. */
const lasting = machine => machine.service ? h('p', {}, `The service ${machine.service} will run the node, also after the machine has restarted. If the node does not answer, "journalctl -u ${machine.service}" says why.`)
  : machine.container ? h('p', {}, 'This container will run the node. If the node does not answer, the log of the container says why.')
  : h('div', {}, h('p', { class: 'error' }, 'This node runs only in the terminal where you typed "pmsapp setup". It stops when that terminal is closed, and does not start with the machine.'),
    h('p', {}, 'To run it as a service, press Ctrl+C in that terminal after the node has started, and type:'), line('systemctl enable --now pmsapp'))

/**
 * answers waits until the node answers instead of the set-up. A node accepts its admin token, which the set-up refuses;
 * and it refuses the claim code, which the browser still has after a join. Until the user accepts the node's
 * certificate, the browser gets no answer: then answers returns after 8 seconds.
 */
async function answers(made) {
  for (let i = 0; i < 8; i++) {
    await new Promise(done => setTimeout(done, 1000))
    const r = await fetch('/v1/login').catch(() => null)
    if (r && r.ok === Boolean(made.token)) return
  }
}

const r = await fetch('/session').catch(() => null) // the cookie of an earlier visit may still be valid
if (r?.ok) begin()
else claim()
