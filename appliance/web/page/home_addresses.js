// @ts-check
// The home addresses, which let a volume be served by the node on the same machine as its host.
import { h } from './dom.js'
import { path } from './api.js'
import { want } from './store.js'
import { and, shell } from './format.js'
import { badge, table } from './parts.js'
import { may } from './roles.js'
import { asks, form } from './form.js'
import { currentChoices, hrefWithChoices } from './guide_links.js'
import { dialogButton } from './dialog.js'

/** @typedef {import('../api_types.js').HomeAddress} Home */
/** @typedef {import('../api_types.js').HomeAddresses} Homes */
/** @typedef {Record<string, string>} Values what is typed into the form */

const homeAddressHelp = 'A host that uses the home address of the node on its own machine reads from its own disks, and not over the network. ' +
  'The Proxmox plugin and the CSI driver do that by themselves. If the node fails, the leader takes its address.'

/**
 * knownHomes returns the home addresses. It returns undefined if the cluster cannot have any yet.
 * @returns {Homes | undefined}
 */
export function knownHomes() {
  /** @type {Homes | undefined} */
  const x = want('/v1/home-addresses')
  return x?.addresses?.length || x?.lacking ? x : undefined
}

/** homes is the section about home addresses. */
export function homes() {
  const x = knownHomes()
  if (!x) return ''
  const rows = (x.addresses ?? []).map(a => ({ key: a.address, cells: [a.address, a.node ?? 'a removed node', holderBadge(a), removeButton(a)] }))
  return h('section', { 'data-key': 'homes' }, h('h2', {}, 'Home addresses'), h('p', {}, homeAddressHelp),
    table('Home addresses', ['Address', 'Node', 'Now at', ''], rows, 'There are no home addresses.'))
}

/** @param {Home} a */
const holderBadge = a => [badge(a.fault ? 'bad' : a.at && !a.away ? 'good' : 'busy', a.at ?? 'no node'), a.fault ? h('div', {}, a.fault) : '']

/** @param {string} x */
const isAddress = x => /^\d{1,3}(\.\d{1,3}){3}$/.test(x) ? '' : 'Type an IPv4 address, such as 192.168.1.21.'

/**
 * addHomes offers free addresses for the nodes that have none. The form is shown only once the free addresses are
 * known, because it does not change while it is open.
 * @param {Homes} x
 */
export function addHomes({ lacking }, isOpen = false) {
  if (!lacking || !may('POST /v1/home-addresses')) return ''
  const proposal = want(`/v1/home-addresses/proposal?#${lacking.join()}`, 60_000) // an answer from before a node joined must not count
  if (!proposal) return h('p', {}, 'Loading free addresses …')
  /** @type {Home[]} */
  const found = proposal.addresses ?? []
  const typed = (/** @type {Values} */ f) => lacking.map((node, i) => ({ node, address: f[`home${i}`] }))
  const asking = () => form({
    key: `add-homes-${lacking.join()}`, button: 'Add addresses',
    fields: lacking.map((node, i) => ({ name: `home${i}`, label: `Home address of ${node}`, value: found.find(a => a.node === node)?.address, check: isAddress,
      hint: i ? undefined : 'A free address in the network of the virtual address. No DHCP server may give it out.' })),
    send: (/** @type {Values} */ f) => ({ path: '/v1/home-addresses', body: { addresses: typed(f) } }),
    cli: (/** @type {Values} */ f) => typed(f).map(a => `pmsapp home-address add ${shell(a.node)} ${shell(a.address || 'ADDRESS')}`).join(' && '),
  })
  return isOpen ? asking() : dialogButton(`Add home addresses for ${and(lacking)}`, () => h('div', {}, h('p', {}, homeAddressHelp), asking()), { call: 'POST /v1/home-addresses' })
}

/**
 * homeStep is the step of a guide that offers a new node its home address. It can be left out.
 * @param {string} [node]
 * @returns {import('./guide.js').Step}
 */
export function homeStep(node = '') {
  /** @type {Homes | null} */
  const x = want('/v1/home-addresses')
  return { title: 'Give it a home address', says: 'With that the host on its machine reads from its own disks, and not over the network.',
    done: x?.addresses?.find(a => a.node === node)?.address ?? (x && (!x.lacking?.includes(node) || currentChoices().nohome) && 'It has none.'),
    body: () => x && [addHomes(x, true), h('p', {}, h('a', { href: hrefWithChoices({ nohome: '1' }) }, 'Continue without one'))] }
}

/** @param {Home} a */
const removeButton = a => asks({ text: 'Remove', key: `home-remove-${a.address}`, title: `Remove the home address ${a.address}`,
  says: 'This is refused while a host is connected to it. Hosts that you have set up with it by hand need another address then.',
  change: { method: 'DELETE', path: path('home-addresses', a.address) }, cli: `pmsapp home-address remove ${shell(a.address)}` })
