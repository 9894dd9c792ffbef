// @ts-check
// The guides that give the nodes new keys, and that finish an upgrade.
import { h } from './dom.js'
import { want } from './store.js'
import { may } from './roles.js'
import { badge, table } from './parts.js'
import { form } from './form.js'
import { answered, byHand, note, some, waits } from './guide.js'
import { chooses, opens } from './links.js'

/** @import { Guide } from './guide.js' */

/** @type {Guide} */
export const newKeys = {
  title: 'Change the keys', icon: 'key', says: 'Make the keys worthless that a removed, sold or stolen machine has.',
  plan(s, { begun }) {
    const keys = may('admin') ? want('/v1/cluster/keys') : null, away = s.nodes.filter(n => n.state !== 'alive').map(n => n.name)
    const hasBegun = !!keys?.changing || !!begun && !keys?.exposed?.length
    return {
      steps: [
        { title: 'Have all nodes up', done: hasBegun || !away.length, says: 'A node that is away would not get its new keys.',
          body: () => [waits(`Waiting for ${some(away)} …`), h('p', { class: 'row' }, away.map(node => opens(`Remove ${node}…`, 'remove-node', { node })))] },
        { title: 'Begin the change', done: hasBegun, says: ['All nodes get new keys. Hosts, tokens and browsers notice nothing.',
          keys?.exposed?.length && `These removed machines have valid keys now: ${some(keys.exposed)}.`],
        body: () => form({ key: 'rekey', button: 'Change the keys', fields: [], send: () => ({ path: '/v1/cluster/keys' }), cli: () => 'pmsapp cluster rekey',
          done: chooses(() => ({ begun: '1' })) }) },
        { title: 'Wait until every node has them', done: keys?.changing === false, says: 'The old keys are valid until then.',
          body: () => answered(keys, () => waits(`Waiting for ${some(keys.waits ?? []) || 'the nodes'} …`)) }],
      end: ['The old keys are worthless. If others have got a disk of a node, they also have the secrets in its catalog. Replace these:', byHand([
        'The CHAP secrets of exports and hosts, the passwords of users, and the tokens of programs.',
        'The passwords of receivers, and the keys of repositories for backups.', ['The admin token, on a node:', 'pmsapp admin token --new']])],
    }
  },
}

/** @type {Guide} */
export const upgrade = {
  title: 'Finish an upgrade', icon: 'up', says: 'Let the cluster use what is new, when all nodes have the new release.',
  plan(s) {
    const u = want('/v1/cluster/upgrade'), isMixed = new Set(s.nodes.map(n => n.version)).size > 1
    return {
      steps: [
        { title: 'Install the new release on every node', done: u && !u.refused && !u.waits?.length && !isMixed,
          says: 'Install it on one node after the other, and wait in between until all volumes are in sync.',
          body: () => answered(u, () => [table('Releases', ['Node', 'Release', ''], s.nodes.map(n => ({ key: n.id,
            cells: [n.name, n.version, u.waits?.includes(n.name) ? badge('busy', 'has the older one') : ''] })), ''),
          h('p', {}, opens('Restart all hosts in turn…', 'restart-all')), u.finished || u.waits?.length ? '' : finishing()]) },
        { title: 'Finish the upgrade', done: u?.finished, says: 'The cluster can then use what is new in this version.', body: finishing }],
      end: 'All nodes run the same release, and the upgrade is finished.',
    }
  },
}

const finishing = () => [note('busy', 'Afterwards no node can go back to the version before.'), form({ key: 'upgrade', button: 'Finish the upgrade', danger: true, fields: [],
  send: () => ({ path: '/v1/cluster/upgrade/finish' }), cli: () => 'pmsapp cluster upgrade finish' })]
