// The first steps after the set-up of the first node, in the order in which they help.
import { h } from './dom.js'
import { want } from './store.js'
import { count } from './format.js'
import { badge, fold } from './parts.js'
import { may } from './roles.js'
import { opens } from './links.js'
import { token } from './members.js'
import { addHomes, knownHomes, whatHomesDo } from './homes.js'
import { newReceiver } from './settings.js'
import { newUser } from './users.js'
import { create } from './newvolume.js'

export function start() {
  if (!may('admin')) return h('div', {}, h('h1', {}, 'First steps'), h('p', {}, 'These steps need the role admin.'))
  const s = want('/v1/status'), users = want('/v1/users'), receivers = want('/v1/notify')
  if (!s || s.refused || !want('/v1/hosts')) return h('p', {}, 'Loading …') // the form for a volume offers the hosts
  const votes = s.nodes.filter(n => n.voter).length, storage = s.nodes.filter(n => n.role === 'storage').length
  const homes = storage > 1 && knownHomes()
  const step = (key, title, done, says, ...more) => h('section', { 'data-key': key }, h('h2', {}, title, ' ', done ? badge('good', done) : ''), h('p', {}, says), more)
  return h('div', {}, h('h1', {}, 'First steps'),
    step('user', 'Add a user', users?.length && count(users.length, 'user'),
      'You are logged in with the admin token, until you close the browser. With a user name and a password you do not need the token the next time.',
      users?.length ? '' : newUser('admin')),
    step('nodes', 'Add nodes', votes > 2 && `${votes} votes`,
      `${storage < 2 ? 'Data is safe when a second storage node has a copy of it. ' : ''}A cluster works while more than half of its nodes are up. ` +
      'With three nodes, any one of them may fail. The third one can be a witness: a small machine that votes and stores no data.',
      votes > 2 && storage > 1 ? '' : token()),
    homes ? step('homes', 'Serve each host from its own machine', !homes.lacking && count(homes.addresses.length, 'home address', 'home addresses'), whatHomesDo, addHomes(homes)) : '',
    step('told', 'Get notified', receivers?.length && count(receivers.length, 'receiver'),
      'The cluster goes on when a disk or a node fails, so nobody may notice. Have problems sent to you by mail or chat.',
      receivers?.length ? '' : fold('first-receiver', 'Add a receiver', newReceiver, 'admin')),
    s.volumes.length ? '' : step('restore', 'Restore from a backup', '', 'If this cluster takes the place of one that was lost, bring its volumes, hosts and schedules back. ' +
      'You need the recovery sheet, and nothing of the old machines.', h('p', {}, opens('Restore from a backup…', 'restore-all'))),
    step('volume', 'Create a volume', s.volumes.length && count(s.volumes.length, 'volume'),
      s.volumes.length ? ['The page of the volume has the commands for your hosts. ', h('a', { href: '#/volumes' }, 'All volumes')]
        : 'A volume is a disk for your hosts. After you have created it, its page has the commands for Proxmox, ESXi, XCP-ng, Windows and Linux.',
      s.volumes.length ? '' : create(s)),
    step('backups', 'Set up backups', s.backups && count(s.backups.repositories.length, 'repository', 'repositories'),
      'A fire, a theft or ransomware takes all replicas. Backups survive that in a repository outside the house.',
      s.backups ? '' : h('p', {}, opens('Add a repository…', 'add-repository'))))
}
