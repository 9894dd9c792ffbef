// @ts-check
// The guides for the maintenance of one node and for a rolling restart, and the encryption of the traffic between
// nodes.
import { h } from './dom.js'
import { path } from './api.js'
import { storageNodes } from './pool_titles.js'
import { want } from './store.js'
import { and, shell } from './format.js'
import { pages } from './parts.js'
import { asks, form } from './form.js'
import { note } from './guide.js'
import { saveChoicesWhenDone, saveChoices } from './guide_links.js'
import { pickNode } from './guide_nodes.js'

/** @import { Guide, Maintenance, Status, Step } from './guide.js' */

/** @param {string} [names] */
const splitNames = names => names?.split(',') ?? []

/** @type {Guide} */
export const maintenance = {
  title: 'Maintenance of a node', icon: 'repairs', says: 'Shut one machine down for a while, without warnings, while guests run.',
  plan(s, { node = s.maintenance?.node, ended }) {
    const name = s.nodes.find(n => n.name === node)?.name
    if (name) saveChoices({ node: name })
    return {
      title: name && `Maintenance of ${name}`,
      steps: [pickNode(s, 'Choose the node', name), ...maintenanceSteps(s, name ?? 'the node', splitNames(ended))],
      end: `${name} has all its replicas and snapshots, and is back in service.`,
    }
  },
}

/** @type {Guide} */
export const rollingRestart = {
  title: 'Rolling restart of all hosts', icon: 'restore', says: 'Update and restart one machine after the other, while guests run.',
  plan(s, { order, ended }) {
    // The leader is the last, so that hosts pause as seldom as possible. The URL keeps the order when another node
    // leads.
    const rank = (/** @type {Status['nodes'][0]} */ n) => n.maintenance ? 0 : n.leader ? 2 : 1
    order ??= storageNodes(s).sort((a, b) => rank(a) - rank(b)).map(n => n.name).join()
    saveChoices({ order })
    const names = splitNames(order).filter(name => s.nodes.some(n => n.name === name))
    return { steps: names.flatMap(name => maintenanceSteps(s, name, splitNames(ended))), end: `${and(names)} have restarted, and have all their replicas and snapshots.` }
  },
}

/**
 * maintenanceSteps returns the steps of one node's maintenance. ended names the nodes whose maintenance this guide has
 * ended.
 * @type {(s: Status, node: string, ended: string[]) => Step[]}
 */
function maintenanceSteps(s, node, ended) {
  const m = s.maintenance?.node === node ? s.maintenance : undefined, isOver = !m && ended.includes(node)
  const cli = `pmsapp node maintenance ${shell(node)}`
  return [
    { title: `Begin the maintenance of ${node}`, done: isOver || !!m,
      says: ['Move the guests of its host to another host first.',
        s.nodes.filter(n => n.voter).length === 2 && 'Without a witness it also hands its vote over. Everything stops if the other node fails meanwhile.'],
      body: () => [form({ key: `maintain-${node}`, button: 'Begin maintenance', cli: () => cli,
        send: () => ({ path: path('nodes', node, 'maintenance'), body: {} }) })] },
    { title: `Restart the machine of ${node}`, done: isOver || m?.whole, body: () => m && restartStepBody(s, m),
      says: 'For four hours it may be offline without a warning. Afterwards its replicas resync.' },
    { title: `End the maintenance of ${node}`, done: isOver,
      body: () => [note('good', `${node} is back, and has all its replicas and snapshots.`),
        form({ key: `maintained-${node}`, button: 'End maintenance', cli: () => `${cli} --end`,
          send: () => ({ method: 'DELETE', path: path('nodes', node, 'maintenance') }), done: saveChoicesWhenDone(() => ({ ended: [...ended, node].join() })) })] }]
}

/** @type {(s: Status, m: Maintenance) => any} */
const restartStepBody = (s, m) => [note(m.may_stop && s.nodes.some(n => n.name === m.node && n.state === 'alive') ? 'good' : 'busy', m.text),
  s.nodes.some(n => n.name === m.node && n.api === location.host) &&
    h('p', {}, `This page comes from ${m.node}, so it stops with that machine. `, pages()),
  h('p', { class: 'row' },
    asks({ text: 'Allow four more hours', key: `longer-${m.node}`, title: `Allow the maintenance of ${m.node} more time`, danger: false,
      says: 'For four hours from now it may be offline without a warning.', change: { path: path('nodes', m.node, 'maintenance'), body: {} },
      cli: `pmsapp node maintenance ${shell(m.node)}` }),
    asks({ text: 'Cancel maintenance', key: `unmaintain-${m.node}`, title: `Cancel the maintenance of ${m.node}`,
      says: 'The node is then back in service, so do not shut it down.',
      change: { method: 'DELETE', path: path('nodes', m.node, 'maintenance') }, cli: `pmsapp node maintenance ${shell(m.node)} --cancel` }))]

/** traffic says whether the traffic between replicas is encrypted, and offers to switch that. */
export function traffic() {
  const e = want('/v1/encryption')
  if (!e?.traffic) return ''
  const on = e.traffic === 'on', next = on ? 'off' : 'on'
  return h('p', {}, `The traffic between replicas is ${on ? '' : 'not '}encrypted. `, asks({ text: `Switch ${next}`, key: `traffic-${next}`, danger: on,
    title: `Switch the encryption ${next}`, change: { path: '/v1/encryption', body: { traffic: !on } }, cli: `pmsapp encryption traffic ${next}`,
    says: [on ? 'Whoever can listen between the nodes can then read the data of guests. Do this only if the nodes have a cable of their own.'
      : 'This costs each node about a tenth of a core for each Gbit/s that guests write.', 'Hosts notice a pause of less than a second.'] }),
  on ? guestCompression(e.guest_compression) : '')
}

/** guestCompression says whether a full link compresses the data of guests, and offers to switch that. */
function guestCompression(/** @type {boolean} */ on) {
  const next = on ? 'off' : 'on'
  return h('span', {}, ` A full link ${on ? 'compresses' : 'does not compress'} the writes and reads of guests. `,
    asks({ text: on ? 'Stop compressing' : 'Compress them', key: `guest-compression-${next}`, danger: !on,
      title: `Switch the compression ${next}`, cli: `pmsapp encryption guest-compression ${next}`,
      change: { path: '/v1/encryption/guest-compression', body: { on: !on } },
      says: on ? 'Resyncs and rebuilds stay compressed.' : 'Ordinary files then take about half the bytes on the link.' }))
}
