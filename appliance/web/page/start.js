// @ts-check
// The welcome after the set-up of a node, with the first steps in the order in which they help.
import { h } from './dom.js'
import { loading } from './parts.js'
import { storageNodes } from './pool_titles.js'
import { want } from './store.js'
import { count } from './format.js'
import { may } from './roles.js'
import { logo } from './login.js'
import { card } from './widgets.js'
import { opens } from './guide_links.js'
import { checkRow, checklist } from './protection_checklist.js'
import { addHomes, knownHomes } from './home_addresses.js'
import { setAddressButton } from './virtual_address.js'
import { newUser } from './users.js'
import { create } from './volume_form.js'
import { proxmox } from './proxmox.js'
import { dialogButton } from './dialog.js'

/** @import { Status } from '../api_types.js' */

/**
 * @typedef {object} Step
 * @property {string} title
 * @property {string | false | 0 | undefined} done  what the cluster has, if the step is done
 * @property {string} says  why the step helps
 * @property {any[]} actions
 */

/** welcome shows all users how far the cluster is, and the buttons that their role may use. */
export function welcome() {
  /** @type {Status | null} */
  const s = want('/v1/status')
  const hosts = want('/v1/hosts') // the form for a volume offers them
  if (!s || !hosts || (may('GET /v1/users') && !want('/v1/users'))) return loading()

  const steps = [userStep(), nodesStep(s), virtualAddressStep(s), homesStep(s), storageStep(s)].filter(step => !!step)
  const left = steps.filter(step => !step.done).length

  return h('div', { class: 'welcome' },
    h('div', { class: 'greeting' }, h('img', { src: logo, alt: '' }),
      h('div', {}, h('h1', {}, 'Welcome to pmsApp'), h('p', {}, whatIsLeft(left)))),
    card('First steps', { key: 'steps', more: ['#/', 'Go to the overview'] }, h('ul', { class: 'checklist' }, steps.map(stepRow))),
    restoreOffer(s),
    checklist(s.protection))
}

/** @param {number} left  how many steps are open */
function whatIsLeft(left) {
  if (!left) return 'The first steps are done.'

  const steps = `${count(left, 'step')} ${left === 1 ? 'is' : 'are'} left to set this cluster up.`
  return may('GET /v1/users') ? steps : `${steps} Those without a button need an admin.`
}

/** @param {Step} step */
const stepRow = ({ title, done, says, actions }) => done ? checkRow('done', title, done) : checkRow('open', title, says, actions)

/** @returns {Step | undefined} */
function userStep() {
  if (!may('GET /v1/users')) return undefined

  const users = want('/v1/users')?.length
  return {
    title: 'A user', done: users && count(users, 'user'),
    says: 'With a name and a password you do not need the admin token the next time.',
    actions: [dialogButton('Add a user', () => newUser('admin'))],
  }
}

/** @type {(s: Status) => Step} */
const nodesStep = s => ({
  title: 'Nodes', done: s.nodes.length > 2 && count(s.nodes.length, 'node'),
  says: `The cluster has ${count(s.nodes.length, 'node')}. Most have two storage nodes and a witness.`,
  actions: [opens('Add a node…', 'add-node')],
})

/** @type {(s: Status) => Step} */
const virtualAddressStep = s => ({
  title: 'A virtual address', done: s.virtual_portal && `Hosts connect to ${s.virtual_portal}.`,
  says: 'It moves to another node when one fails, and hosts follow it. Set it before you connect hosts.',
  actions: [!s.virtual_portal && setAddressButton()],
})

/** @type {(s: Status) => Step | undefined} */
function homesStep(s) {
  const homes = storageNodes(s).length > 1 ? knownHomes() : undefined

  return homes && {
    title: 'Home addresses', done: !homes.lacking && count(homes.addresses.length, 'home address', 'home addresses'),
    says: 'With them each host reads from its own disks.',
    actions: [addHomes(homes)],
  }
}

/** @type {(s: Status) => Step} */
const storageStep = s => ({
  title: 'Storage for your hosts', done: s.volumes.length && count(s.volumes.length, 'volume'),
  says: 'Proxmox creates its volumes itself. For other hosts, create one here.',
  actions: [proxmox(s), dialogButton('Create a volume', () => create(s))],
})

/** @param {Status} s */
function restoreOffer(s) {
  const button = !s.volumes.length && opens('Restore from a backup…', 'restore-all')

  return button && h('p', { class: 'row hint restore-offer' }, 'You can also begin with the volumes and settings of a former cluster.', button)
}
