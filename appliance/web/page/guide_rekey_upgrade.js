// @ts-check
// The guides that give the nodes new keys, and that finish an upgrade.
import { h } from './dom.js'
import { want } from './store.js'
import { may } from './roles.js'
import { badge, table, whenLoaded } from './parts.js'
import { form } from './form.js'
import { manualSteps, note, shortList, waitingNote } from './guide.js'
import { saveChoicesWhenDone, opens } from './guide_links.js'
import { taskProgress, tasksWhere } from './task_progress.js'

/** @import { Guide } from './guide.js' */

/** @type {Guide} */
export const rekeyGuide = {
  title: 'Change the keys', icon: 'key', says: 'Revoke the cluster keys that a removed, sold or stolen machine has.',
  plan(s, { begun }) {
    const keys = may('GET /v1/cluster/keys') ? want('/v1/cluster/keys') : null, offline = s.nodes.filter(n => n.state !== 'alive').map(n => n.name)
    const hasBegun = !!keys?.changing || !!begun && !keys?.exposed?.length
    return {
      steps: [
        { title: 'Bring all nodes online', done: hasBegun || !offline.length, says: 'An offline node would not get its new keys.',
          body: () => [waitingNote(`Waiting for ${shortList(offline)} …`), h('p', { class: 'row' }, offline.map(node => opens(`Remove ${node}…`, 'remove-node', { node })))] },
        { title: 'Start the key change', done: hasBegun, says: ['All nodes get new keys. Hosts, tokens and browsers notice nothing.',
          keys?.exposed?.length && `These removed machines have valid keys now: ${shortList(keys.exposed)}.`],
        body: () => form({ key: 'rekey', button: 'Change the keys', send: () => ({ path: '/v1/cluster/keys' }), cli: () => 'pmsapp cluster rekey',
          done: saveChoicesWhenDone(() => ({ begun: '1' })) }) },
        { title: 'Wait until every node has them', done: keys?.changing === false, says: 'The old keys are valid until then.',
          body: () => taskProgress(tasksWhere(t => t.kind === 'rekey' || t.kind === 'encryption')[0]) }],
      end: ['The old keys are revoked. If others have got a disk of a node, they also have the secrets in its catalog. Replace these:', manualSteps([
        'The CHAP secrets of exports and hosts, the passwords of users, and the tokens of programs.',
        'The passwords of receivers, and the keys of repositories for backups.', ['The admin token, on a node:', 'pmsapp admin token --new']])],
    }
  },
}

/** @type {Guide} */
export const upgradeGuide = {
  title: 'Finish an upgrade', icon: 'up', says: 'Enable the new features, once all nodes run the new release.',
  plan(s) {
    const u = want('/v1/cluster/upgrade'), isMixed = new Set(s.nodes.map(n => n.version)).size > 1
    return {
      steps: [
        { title: 'Install the new release on every node', done: u && !u.refused && !u.waits?.length && !isMixed,
          says: 'Install it on one node after the other, and wait in between until all volumes are in sync.',
          body: () => whenLoaded(u, () => [table('Releases', ['Node', 'Release', ''], s.nodes.map(n => ({ key: n.id,
            cells: [n.name, n.version, u.waits?.includes(n.name) ? badge('busy', 'not upgraded') : ''] })), ''),
          h('p', {}, opens('Rolling restart of all hosts…', 'restart-all')), u.finished || u.waits?.length ? '' : finishUpgradeForm()]) },
        { title: 'Finish the upgrade', done: u?.finished, says: 'This enables the new features of this version.', body: finishUpgradeForm }],
      end: 'All nodes run the same release, and the upgrade is finished.',
    }
  },
}

const finishUpgradeForm = () => [note('busy', 'Afterwards no node can be downgraded.'), form({ key: 'upgrade', button: 'Finish the upgrade', danger: true,
  send: () => ({ path: '/v1/cluster/upgrade/finish' }), cli: () => 'pmsapp cluster upgrade finish' })]
