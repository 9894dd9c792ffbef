// Hosts that were added by name, and the volumes that each can use.
import { h } from './dom.js'
import { path } from './api.js'
import { want } from './store.js'
import { ago, count, initiatorsIn, shell } from './format.js'
import { listing, loading, press, table, trouble } from './parts.js'
import { primary, withSign } from './widgets.js'
import { asks, editing, form, sure } from './form.js'
import * as rules from './rules.js'
import { chapFields, initiatorsHint, mapCall, mapLine, mayGet, sharingAdvice, stillReserved } from './access.js'
import { addressField, addressFlags, addressesOf, groups, hostAddresses } from './source_addresses.js'
import { others } from './sessions.js'
import { hostPaths, paths } from './host_paths.js'
import { proxmox, servesProxmox } from './proxmox.js'
import { isActive } from './volume_owners.js'
import { page } from './page_layout.js'
import { rowActions } from './menu.js'
import { dialogButton } from './dialog.js'

export function hosts() {
  const list = want('/v1/hosts'), s = want('/v1/status')
  if (!list || !s) return loading()
  if (list.refused) return trouble(list.refused)
  const volumes = (s.volumes ?? []).filter(v => !v.share && isActive(v))

  return page({
    title: 'Hosts', href: '#/hosts', toolbar: [primary(withSign('plus', dialogButton('Add a host', () => form(adding)))), proxmox(s)],
    tabs: [
      { name: 'Summary', show: () => [hostTable(list, volumes, s), others(volumes)] },
      { name: 'Address groups', show: groups },
      { name: 'Paths', show: () => paths(list) }],
  })
}

const hostTable = (list, volumes, s) => h('section', { 'data-key': 'hosts' },
  table('Hosts', ['Name', 'Initiators', 'Addresses', 'CHAP', 'Volumes', 'Connected', ''], list.map(x => ({ key: x.name, cells: [x.name, x.iqns.join(', '), x.addresses?.join(', ') ?? 'any', chapOf(x), uses(x),
    x.sessions.length ? `${count(x.sessions.length, 'session')}, newest ${ago(x.sessions.map(y => y.since).sort().at(-1))}` : 'no',
    rowActions(x.name, volumes.some(v => mayGet(v, x.name)) && press('Add a volume…', () => give(x, volumes)), press('Addresses…', () => hostAddresses(x)),
      press('Initiators and CHAP…', () => changeLogin(x)), hostPaths(x),
      !x.luns.length && remove(x, volumes))] })),
  servesProxmox(s) ? 'Proxmox is connected. Its hosts need no entry here.' : 'Add a host to give it volumes by its name. Proxmox and Kubernetes need no entry here.'))

/** @param {string[]} now the present names */
const initiatorsField = now => ({ name: 'iqns', label: 'Initiators', type: 'lines', read: initiatorsIn, value: now.join('\n'),
  check: l => rules.needed(l) || rules.initiators(l), hint: initiatorsHint })

const adding = {
  key: 'add-host', button: 'Add host',
  fields: [{ name: 'name', label: 'Name', hint: 'Such as esx1' }, initiatorsField([]), addressField(f => f.iqns), ...chapFields('', () => true)],
  send: f => ({ path: '/v1/hosts', body: { name: f.name, iqns: f.iqns, ...addressesOf(f.addresses), ...f.chap_user ? { chap_user: f.chap_user, chap_secret: f.chap_secret } : {} } }),
  cli: f => `pmsapp host add ${shell(f.name || 'NAME')}${f.iqns.map(i => ` --iqn ${shell(i)}`).join('')}${addressFlags(f.addresses)}${f.chap_user ? ` --chap-user ${shell(f.chap_user)}` : ''}`,
}

/** @param {import('../api_types.js').Host} host */
const changeLogin = host => sure(`Initiators and CHAP of ${host.name}`, ['The host keeps its volumes. An initiator that you leave out loses them at once, and another CHAP user ends all sessions.',
  'A new secret ends no session. Give it to the host at once, which needs it at its next login and after a failover.'],
editing(loginForm, host, '/v1/hosts', all => all.find(x => x.name === host.name)))

/** @param {import('../api_types.js').Host} host */
function loginForm(host) {
  const isOff = f => !!host.chap_user && !f.chap_user

  return {
    key: `host-login-${host.name}`, button: 'Change host', fields: [initiatorsField(host.iqns), ...chapFields(host.chap_user, () => true)],
    send: f => ({ path: path('hosts', host.name, 'login'),
      body: { iqns: f.iqns, ...f.chap_secret ? { chap_user: f.chap_user, chap_secret: f.chap_secret } : {}, ...isOff(f) ? { no_chap: true } : {} } }),
    cli: f => `pmsapp host set ${shell(host.name)}${f.iqns.map(i => ` --iqn ${shell(i)}`).join('')}` +
      (f.chap_secret ? ` --chap-user ${shell(f.chap_user)}` : isOff(f) ? ' --no-chap' : ''),
  }
}

/**
 * uses names the volumes that obey a host: those that are mapped to it, and those whose export names it.
 * @param {import('../api_types.js').Host} host
 */
const uses = host => !host.luns.length ? 'none' : listing(host.luns.map(l =>
  [h('a', { href: `#/volumes/${encodeURIComponent(l.volume)}` }, l.volume), ` (LUN ${l.lun}${l.read_only ? ', read-only' : ''})`]))

/** @param {import('../api_types.js').Host} host */
const chapOf = host => host.chap_user ? host.chap_user + (host.mutual_user ? ', mutual' : '') : 'none'

/** give lets a host use one more volume. */
function give(host, volumes) {
  const free = volumes.filter(v => mayGet(v, host.name)), named = name => free.find(v => v.name === name)
  const asked = f => ({ hosts: [host.name], read_only: f.read_only })
  sure(`Add a volume to ${host.name}`, [], {
    key: `map-${host.name}`, button: 'Add volume', danger: false, fields: [
      { name: 'volume', label: 'Volume', type: 'select', options: free.map(v => [v.name, v.name]) },
      { name: 'shared', type: 'note', when: f => !!named(f.volume)?.lun || !!named(f.volume)?.maps?.length, label: sharingAdvice },
      { name: 'read_only', label: 'Read-only', type: 'check' }],
    send: f => mapCall(f.volume, asked(f)), cli: f => mapLine(f.volume, asked(f)),
  })
}

const remove = (x, volumes) => asks({ text: 'Remove', key: `host-remove-${x.name}`, title: `Remove ${x.name}`,
  says: 'The host is removed from this list. Volumes that are exported to its initiators stay exported to them.' + stillReserved(x.name, volumes),
  change: { method: 'DELETE', path: path('hosts', x.name) }, cli: `pmsapp host remove ${shell(x.name)}` })
