// @ts-check
// The virtual address, and the steps that change it.
import { h } from './dom.js'
import { want } from './store.js'
import { and, shell } from './format.js'
import { badge, hintLine, part, press, table } from './parts.js'
import { asks, editing, sure } from './form.js'
import { manualLink } from './manual_links.js'
import { facts } from './widgets.js'

/** @import { Values } from './guide.js' */
/** @import { VirtualAddress } from '../api_types.js' */

export function virtualAddress() {
  return part('Virtual address', want('/v1/virtual-address'), (/** @type {VirtualAddress} */ v) => [
    v.address ? addresses(v) : h('p', { class: 'empty' }, 'There is none, so shares and hosts without multipath cannot follow a failover.'),
    v.former && nextSteps(v),
    h('p', { class: 'row' }, v.former ? endButtons(v) : changeButtons(v))])
}

/** @type {(address?: string, hosts?: string[]) => any} */
const withHosts = (address, hosts) => address && [address, hintLine(hosts ? `Used by ${and(hosts)}` : 'No host is connected.')]

/** @param {VirtualAddress} v */
const addresses = v => [
  facts([['Address', withHosts(v.address, v.hosts)], ['State', !v.bound && badge('bad', 'no node has it')],
    ['Former address', withHosts(v.former, v.former_hosts)]]),
  table('Interfaces for the virtual address', ['Node', 'Interface', 'State'], v.nodes.map(n => ({ key: n.node,
    cells: [n.node, n.interface ?? 'local', n.fault ? [badge('bad', 'not ready'), hintLine(n.fault)] : badge('good', 'ready')] })), '')]

/** @param {VirtualAddress} v */
const nextSteps = v => [h('p', {}, 'Both addresses work until you finish the change:'), h('ol', {},
  h('li', {}, manualLink('NETWORK#change-the-virtual-address', 'Move the hosts'), ` to ${v.address}.`),
  location.hostname === v.former && h('li', {}, 'Open this page at ',
    h('a', { href: Object.assign(new URL(location.href), { hostname: v.address }).href }, v.address), '.'),
  h('li', {}, 'Finish the change.'))]

/** setAddressButton is empty until the form can offer the nodes. */
export function setAddressButton() {
  const v = want('/v1/virtual-address')

  return v && !v.refused && press('Set the virtual address…', () => openAddressForm(v), false, 'POST /v1/virtual-address')
}

/** @param {VirtualAddress} v */
const changeButtons = v => [
  setAddressButton(),
  v.source === 'cluster' && dropButton('Use the configuration files', { path: '/v1/virtual-address/reset', cli: 'pmsapp virtual-address reset' },
    `The files must name ${v.address}, or no address. If they name none, the cluster drops it.`)]

/** @param {VirtualAddress} v */
const endButtons = v => [
  dropButton('Finish the change', { path: '/v1/virtual-address/finish', cli: 'pmsapp virtual-address finish' },
    `The cluster drops ${v.former}. Hosts that are idle or switched off, and scripts, may still name it.`),
  dropButton('Undo the change', { path: '/v1/virtual-address/cancel', cli: 'pmsapp virtual-address cancel' },
    `The cluster drops ${v.address}, and keeps ${v.former}.`)]

/** @type {(title: string, call: {path: string, cli: string}, says: string) => any} */
const dropButton = (title, call, says) =>
  asks({ text: title, key: 'drop-virtual-address', title, says, change: { path: call.path, body: {} }, cli: call.cli })

/** @param {VirtualAddress} v */
function openAddressForm(v) {
  const says = [v.address && `Guests keep running: ${v.address} works until you finish the change.`,
    "The nodes' certificates get the new address, so your browser may ask about them again."]

  sure('Set the virtual address', says.filter(Boolean), editing(addressForm, v, '/v1/virtual-address'))
}

/** @param {VirtualAddress} v */
function addressForm(v) {
  const interfacesIn = (/** @type {Values} */ f) => v.nodes.map((n, i) => [n.node, f[`interface${i}`]]).filter(([, name]) => name)

  return {
    key: 'virtual-address', button: 'Check and set', danger: false,
    fields: [
      { name: 'address', label: 'Address', value: v.address, hint: "A free IPv4 address in the hosts' network, outside the range of any DHCP server." },
      { name: 'choose', label: 'Choose the interfaces myself', type: 'check', hint: "Otherwise each node takes the one in the address's network." },
      ...v.nodes.map((n, i) => ({ name: `interface${i}`, label: `Interface of ${n.node}`, value: n.interface, optional: true,
        when: (/** @type {Values} */ f) => f.choose }))],
    send: (/** @type {Values} */ f) => ({ path: '/v1/virtual-address', body: { address: f.address, interfaces: Object.fromEntries(interfacesIn(f)) } }),
    cli: (/** @type {Values} */ f) => `pmsapp virtual-address set ${shell(f.address || 'ADDRESS')}` +
      interfacesIn(f).map(pair => ` --interface ${shell(pair.join('='))}`).join(''),
  }
}
