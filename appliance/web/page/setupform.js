// The form of a machine's set-up. The machine checks all choices before it changes anything, and the form says beside
// each field what is wrong.
import { cables } from './setup_cables.js'
import { h } from './dom.js'
import { Refused } from './api.js'
import { asSentences, badge, trouble } from './parts.js'
import { bytes, shell } from './format.js'
import { space } from './setup_lvm_zfs.js'
import { onePool } from './setup_one_pool.js'
import { aboutEncryption } from './encryption_sheet.js'
import { confirmSheet } from './setup_recovery_sheet.js'
import { withLinks } from './manual_links.js'

/**
 * post makes a call, and does not repeat it. If the answer gets lost, the user reloads the page, which shows how far
 * the set-up is.
 */
export async function post(path, body) {
  const r = await fetch(path, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(body) })
  const said = await r.json()
  if (!r.ok) throw new Refused(r.status, said.error)
  return said
}

/** field shows a control with its label, its hint, and room for what is wrong with it. */
function field(id, label, control, hint) {
  const wrong = h('span', { class: 'wrong', id: `${id}-wrong` })
  control.id = id
  control.setAttribute('aria-describedby', `${id}-wrong${hint ? ` ${id}-hint` : ''}`)
  control.addEventListener('input', () => tell(control, ''))
  return h('div', { class: 'field' }, h('label', { for: id }, label), control,
    hint ? h('span', { class: 'hint', id: `${id}-hint` }, hint) : '', wrong)
}

/** tell shows beside a field what is wrong with it. An empty text means that nothing is. */
function tell(control, text) {
  document.getElementById(`${control.id}-wrong`).replaceChildren(withLinks(text))
  if (text) control.setAttribute('aria-invalid', 'true')
  else control.removeAttribute('aria-invalid')
}

const text = (value, props) => h('input', { value, autocomplete: 'off', autocapitalize: 'none', spellcheck: 'false', ...props })

const choice = (type, name, id, checked, label, ...more) => h('div', { class: 'choice' },
  h('input', { type, name, id, checked, value: id }), h('label', { for: id }, label, ...more))

/** addresses lets users choose one of the machine's addresses. */
const addresses = (m, chosen) => h('select', {}, m.addresses.map(a => h('option', { value: a.address, selected: a.address === chosen },
  a.interface ? `${a.address} (${a.interface})` : a.address)))

/**
 * plan is the form for the machine m, as GET /v1/setup describes it. ready(made, isReinstalled) is called after the
 * set-up.
 */
export function plan(m, ready) {
  const name = text(m.name), token = h('textarea', { rows: 3, spellcheck: 'false' }), virtual = text(m.virtual, { inputmode: 'decimal' })
  const cluster = addresses(m, m.cluster), portal = addresses(m, m.portal), directory = text('')
  const first = choice('radio', 'kind', 'kind-new', true, h('b', {}, 'Create a new cluster'), h('span', { class: 'hint' }, 'This machine becomes its first node.'))
  const further = choice('radio', 'kind', 'kind-join', false, h('b', {}, 'Join an existing cluster'),
    h('span', { class: 'hint' }, 'This machine becomes another storage node, or a witness, which votes and stores no data.'))
  const joins = further.firstChild
  const witness = choice('checkbox', 'witness', 'witness', false, 'This machine is a witness', h('span', { class: 'wrong', id: 'witness-wrong' }))
  const votes = witness.firstChild
  const joining = h('div', { class: 'under' }, field('token', 'Join token', token,
    'To get one, open the web interface of that cluster: Nodes and pools, Add a node. The token is valid for one hour. This machine takes over the virtual address of the cluster, and serves NFS shares if the other nodes do.'), witness)
  const again = choice('checkbox', 'reinstalled', 'reinstalled', false, h('b', {}), h('span', { class: 'hint' },
    'Tick this if so. The machine then takes over the place of that node, with its home address, cables, repositories and the pools that are still here. The old installation can never come back.'),
  h('span', { class: 'wrong', id: 'reinstalled-wrong' }))
  const reinstalled = again.firstChild
  let taken = null // the name that the cluster has refused, because one of its nodes has it
  const isAsked = () => joins.checked && name.value.trim() === taken
  const disks = m.places.map((p, i) => place(p, i))
  const joined = onePool(disks)
  const spaces = [...m.spaces, ...m.directory ? [m.directory] : []].map((s, i) => space(s, i, field))
  const shares = choice('checkbox', 'shares', 'shares', m.shares, 'Serve NFS shares',
    h('span', { class: 'hint' }, 'A share is a directory that hosts mount. Nodes that join by this page then serve shares, too. You can also switch this on later.'),
    h('span', { class: 'wrong', id: 'shares-wrong' }))
  const snapshots = choice('checkbox', 'snapshots', 'snapshots', true, 'Make a snapshot of each volume every hour', h('span', { class: 'hint' },
    '24 hourly and 7 daily ones are kept. They take as much space as guests overwrite. Untick this if you will restore a lost cluster, which brings its own schedules.'))
  const encrypt = choice('checkbox', 'encrypt', 'encrypt', false, 'Encrypt the disks of all nodes', h('span', { class: 'hint' }, aboutEncryption))
  const links = cables(m, () => [cluster.value, portal.value])
  const storage = h('div', {}, where(m, { cluster, portal, virtual, links }), h('section', {}, h('h2', {}, 'Storage'),
    h('fieldset', { id: 'pools', tabindex: '-1' }, h('legend', { class: 'unseen' }, 'Disks for volumes'), disks.length ? disks.map(d => d.shown)
      : h('p', { class: 'empty' }, 'No disk was found on this machine.'), joined.shown, spaces.map(s => s.shown)),
    m.spaces_error ? h('p', { class: 'hint' }, `Free space in LVM or ZFS may be missing from this list: ${m.spaces_error}`) : '',
    field('directory', 'Directory instead of a disk (optional)', directory, 'Such as /srv/pool1, on a disk of its own. It has to be empty, and is created if it does not exist.'),
    h('span', { class: 'wrong', id: 'pools-wrong', role: 'alert' }), snapshots, shares, encrypt,
    h('p', { class: 'hint' }, `The read cache takes up to ${m.read_cache} % of the memory${m.proxmox ? ', so that the rest is left to the guests' : ''}.`)))
  const third = votesNote()
  const said = h('div', { 'aria-live': 'polite' })
  const submit = h('button', { class: 'main' }, 'Set up this node')
  const call = h('code', {})
  const seen = new Set() // the warnings that the user has seen, and accepts by sending the form again

  const read = () => ({
    name: name.value.trim(), join: joins.checked ? token.value.replace(/^\s*(pmsapp join\s+)?((--)?witness\s)?/, '').trim() : '', witness: joins.checked && votes.checked,
    ...(isAsked() && reinstalled.checked ? { reinstalled: true } : {}),
    ...(!joins.checked && snapshots.firstChild.checked ? { snapshots: true, zone: Intl.DateTimeFormat().resolvedOptions().timeZone } : {}),
    // A machine that joins gets the virtual address of the cluster.
    cluster: cluster.value, ...links.read(), ...(joins.checked ? {} : { virtual: virtual.value.trim() }),
    ...(joins.checked ? {} : { shares: shares.firstChild.checked }),
    ...(joins.checked && votes.checked ? {} : { portal: portal.value,
      pools: [...[...disks, ...spaces].filter(d => d.tick.checked).map(d => d.path), ...directory.value.trim() ? [directory.value.trim()] : []],
      wipe: disks.filter(d => d.tick.checked && d.sure()).map(d => d.path), ...created(), ...joined.read() }),
  })
  const created = () => {
    const chosen = Object.groupBy(spaces.filter(s => s.tick.checked && s.size() !== undefined), s => s.path === m.directory?.path ? 'sizes' : 'create')
    return Object.fromEntries(Object.entries(chosen).map(([key, all]) => [key, Object.fromEntries(all.map(s => [s.path, s.size()]))]))
  }
  const retell = () => {
    joining.hidden = !joins.checked
    again.hidden = !isAsked()
    again.querySelector('b').textContent = `Is this ${taken}, reinstalled?`
    third.hidden = snapshots.hidden = encrypt.hidden = joins.checked
    links.retell()
    joined.update()
    storage.lastChild.hidden = joins.checked && votes.checked
    portal.closest('.field').hidden = joins.checked && votes.checked
    virtual.closest('.field').hidden = shares.hidden = joins.checked
    submit.className = disks.some(d => d.tick.checked && d.sure()) ? 'danger' : 'main'
    call.textContent = `curl -k --pinnedpubkey key.pem -H "Authorization: Bearer $CODE" ${location.origin}/v1/setup -d ${shell(JSON.stringify(read()))}`
  }
  const at = { name, 'address.cluster': cluster, 'address.portal': portal, 'virtual.portal': virtual, 'virtual.interface': virtual, witness: votes,
    'address.nfs': shares.firstChild }

  const f = h('form', { novalidate: true, autocomplete: 'off' }, h('h1', {}, 'Set up this machine'),
    h('section', {}, h('h2', {}, 'Cluster'), h('fieldset', {}, h('legend', { class: 'unseen' }, 'Cluster'), first, further), joining,
      field('name', 'Node name', name, 'Letters (A to Z), digits and hyphens. Each node of a cluster needs a unique name. A reinstalled machine keeps its old one.'), again),
    storage, third, said, h('div', { class: 'end' }, submit, h('details', { class: 'cli' }, h('summary', {}, 'As a REST call'), call,
      h('p', { class: 'hint' }, 'key.pem has the public key of this machine. "Set-up" in the manual\'s page on REST shows how to get it.'))))
  let told = false // whether the word "witness" before the token has set the tick, and not the user
  token.addEventListener('input', () => {
    if (told !== /(^|\s|--)witness\s/.test(token.value)) votes.checked = told = !told
  })
  f.oninput = () => {
    seen.clear()
    submit.textContent = 'Set up this node'
    retell()
  }
  f.onsubmit = async e => {
    e.preventDefault()
    for (const c of [name, token, cluster, portal, virtual, directory, votes, reinstalled, shares.firstChild]) tell(c, '')
    document.getElementById('pools-wrong').textContent = ''
    said.replaceChildren()
    const wrong = missing(joins, token, disks)
    if (wrong) return wrong.focus()
    submit.disabled = true
    try {
      const wants = read()
      const accept = [...seen]
      const { findings } = await post('/v1/setup/check', { ...wants, accept })
      if (show(findings)) return
      if (!joins.checked && encrypt.firstChild.checked) {
        return confirmSheet(f, await post('/v1/setup/sheet', wants), async typed => ready(await post('/v1/setup', { ...wants, accept, hold: true, encrypt: typed })))
      }
      said.replaceChildren(h('p', {}, 'Setting up the node …'))
      ready(await post('/v1/setup', { ...wants, accept, hold: !joins.checked }), wants.reinstalled)
    } catch (err) {
      const field = { join: token, name, reinstalled }[err.field]
      if (err.reason === 'name-taken') {
        taken = name.value.trim()
        reinstalled.checked = false
        retell()
      }
      if (field) {
        said.replaceChildren()
        tell(field, asSentences(err.message, err.hint))
        field.focus()
      } else if (err instanceof Refused) {
        said.replaceChildren(trouble(err))
      } else {
        said.replaceChildren(h('p', { class: 'error', role: 'alert' }, 'This machine does not answer. Reload this page: it shows how far the set-up is.'))
      }
    } finally {
      submit.disabled = false
    }
  }

  /** show shows the findings beside their fields, and tells whether the set-up has to wait for the user. */
  function show(findings) {
    const say = x => asSentences(x.text, x.do)
    const errors = findings.filter(x => x.severity === 'error'), free = new Set(['state', 'memory', 'clock', 'host'])
    let place = null
    for (const x of errors) {
      const control = at[x.about]?.closest('[hidden]') ? null : at[x.about]
      if (control) tell(control, say(x))
      else if (x.about === 'pools') document.getElementById('pools-wrong').replaceChildren(withLinks(say(x)))
      else continue
      place ??= control ?? document.getElementById('pools')
    }
    if (place) {
      place.focus()
      return true
    }
    if (findings.every(x => seen.has(x.about))) return false
    const stuck = errors.some(x => !free.has(x.about))
    said.replaceChildren(h('section', { role: 'alert' }, h('h2', {}, stuck ? 'Fix these problems first' : 'Check these warnings'),
      h('ul', { class: 'alerts' }, findings.map(x => h('li', {}, withLinks(say(x)))))))
    if (!stuck) {
      for (const x of findings) seen.add(x.about)
      submit.textContent = 'Continue anyway'
    }
    return true
  }
  queueMicrotask(retell)
  return f
}

/** where is the part of the form about addresses. */
function where(m, { cluster, portal, virtual, links }) {
  return h('section', {}, h('h2', {}, 'Addresses'),
    field('cluster', 'Address in the cluster network', cluster, 'Choose a network that all nodes are in.'),
    field('portal', 'Address in the storage network', portal, 'Choose the network in which your hypervisors reach their storage.'),
    links.shown,
    field('virtual', m.proxmox ? 'Virtual address' : 'Virtual address (optional)', virtual,
      'Hosts connect to this address. When a node fails, the address moves to another node, and hosts follow it. Choose an address in the network of the hosts that no machine uses and no DHCP server gives out.'))
}

const votesNote = () => h('section', {}, h('h2', {}, 'Plan three nodes'), h('p', {},
  'A cluster needs a quorum: more than half of its nodes must be online. With two nodes it stops when one of them fails; with three it keeps running. ' +
  'The third node can be a witness: a small machine that stores no data. After this set-up, the page First steps creates the tokens for the other nodes.'))

/** missing checks whether the form lacks something. If so, it says that beside the field, and returns the field. */
function missing(joins, token, disks) {
  if (joins.checked && !token.value.trim()) {
    tell(token, 'This field is required.')
    return token
  }
  for (const d of disks) {
    if (!d.tick.checked || !d.name || d.name.value.trim() === d.wants || !d.sure()) continue
    tell(d.name, `Type ${d.wants}, or untick the disk.`)
    return d.name
  }
  return null
}

/**
 * place is a disk that can be ticked. If the disk has data, the form shows that, and the name of the disk has to be
 * typed. A pool of a cluster keeps its replicas, unless the user chooses to erase it.
 */
function place(p, i) {
  const id = `place-${i}`, data = p.state === 'data'
  const kind = p.state === 'free' ? badge('good', p.holds || 'blank') : badge(data && !p.cluster ? 'bad' : 'quiet', data || p.cluster ? 'has data' : 'not free')
  const tick = h('input', { type: 'checkbox', id, disabled: p.state === 'used' && !p.cluster, checked: p.chosen && p.state === 'free' })
  const name = data ? text('') : null
  const confirm = data && field(`${id}-name`,
    `All data on this disk will be deleted. Type ${p.name} to confirm`, name)
  const keep = data && p.cluster && choice('radio', `${id}-data`, `${id}-keep`, true, h('b', {}, 'Keep the data'),
    h('span', { class: 'hint' },
      'The machine has to join the cluster of this pool. Its replicas then need only a partial resync.'))
  const erases = () => data && !(keep && keep.firstChild.checked)
  const under = data ? h('div', { class: 'under', hidden: true }, keep ? h('fieldset', {},
    h('legend', { class: 'unseen' }, `The data on ${p.name}`), keep,
    choice('radio', `${id}-data`, `${id}-erase`, false, 'Erase the disk')) : '', confirm) : ''
  if (keep) {
    confirm.hidden = true
    under.onchange = () => { confirm.hidden = !erases() }
  }
  const shown = h('div', {}, h('div', { class: 'choice' }, tick, h('label', { for: id }, h('b', {}, p.name), ` ${p.size > 0 ? bytes(p.size) : ''} `, kind,
    h('span', { class: 'hint' }, [p.state === 'free' ? '' : p.holds, [p.model, p.serial].filter(Boolean).join(' '), p.path].filter(Boolean).join(' · ')))), under)
  tick.onchange = () => { if (under) under.hidden = !tick.checked }
  return { shown, tick, path: p.path, name, wants: p.name, sure: erases }
}
