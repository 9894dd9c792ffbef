// @ts-check
// The two guides that pair the sites: the primary makes an invitation, and the standby uses it.
import { h } from './dom.js'
import { change } from './api.js'
import { known, redraw } from './store.js'
import { bytes, count, shell, span, time } from './format.js'
import { capital, copyButton, listing, smallButton } from './parts.js'
import { editing, form, typed } from './form.js'
import { stats } from './widgets.js'
import { manualSteps, note, waitingNote } from './guide.js'
import { saveChoicesWhenDone } from './guide_links.js'
import { manualLink } from './manual_links.js'
import { copyProgress, hasStandby, instant, pairOf, peerOf } from './standby_state.js'
import { addressFlags, addressesField, limitField, limitFlag, limitOf, ownAddressesField } from './standby_settings.js'
import * as rules from './rules.js'

/** @import { Choices, Guide, Step, Values } from './guide.js' */
/** @import { Pair } from './standby_state.js' */
/**
 * @typedef {import('../api_types.js').Invitation} Invitation
 * @typedef {import('../api_types.js').PairPlan} PairPlan
 * @typedef {{values: Values, plan: PairPlan}} Draft
 */

/**
 * secrets has what must not get into the URL. It lasts until the user leaves the guide, or logs out.
 * @type {{user?: unknown, invitation?: Invitation, draft?: Draft}}
 */
let secrets = {}
addEventListener('hashchange', () => { secrets = {} })

const ownSecrets = () => secrets.user === known.who ? secrets : {}

/** @param {{invitation?: Invitation, draft?: Draft}} now */
function setSecrets(now) {
  secrets = { ...now, user: known.who }
  redraw()
}

const intervals = [1, 5, 15, 60, 240, 1440].map(minutes => [String(60 * minutes), minutes < 60 ? count(minutes, 'minute') : count(minutes / 60, 'hour')])

/** @param {Pair} p */
function inviteForm(p) {
  const saveStep = saveChoicesWhenDone(() => ({ invited: '1' })), now = String(p.every_seconds ?? 900)
  return {
    key: 'standby-invite', button: 'Make the invitation',
    fields: [{ name: 'every', label: 'Interval', type: 'select', value: now, options: intervals.some(([s]) => s === now) ? intervals : [[now, span(Number(now))], ...intervals],
      hint: 'A failover loses the writes of about this time.' },
    { name: 'volumes', label: 'Volumes', type: 'lines', value: p.volumes?.join('\n') ?? '*', check: rules.needed,
      hint: 'Names, or patterns such as vm-*. The pattern * stands for all volumes and shares that need a backup, also future ones.' },
    ownAddressesField(),
    { name: 'replace', label: `Take the access away from ${peerOf(p)}, which keeps its recovery points`, type: 'check', when: () => p.role === 'primary' && !!p.every_seconds }],
    send: (/** @type {Values} */ f) => ({ path: '/v1/standby/invite', body: { every_seconds: Number(f.every), volumes: f.volumes, addresses: f.addresses, replace: f.replace } }),
    cli: (/** @type {Values} */ f) => `pmsapp standby invite --every ${f.every / 60}m${f.volumes.map((/** @type {string} */ v) => ` --volumes ${shell(v)}`).join('')}` +
      `${addressFlags(f)}${f.replace ? ' --replace' : ''}`,
    done: (/** @type {Invitation} */ invitation) => {
      saveStep(invitation, {})
      setSecrets({ invitation })
    },
  }
}

/** @param {Invitation} g */
const showInvitation = g => [h('div', { class: 'line' }, h('code', {}, g.token), copyButton(g.token, 'Copy the invitation', (/** @type {Element} */ b) => b.previousSibling)),
  h('p', { class: 'hint' }, `It is shown only now, and is valid until ${time(g.expires)}. Whoever has it can copy ${count(g.volumes.length, 'volume')} from ${g.addresses.join(', ')}.`),
  waitingNote('Waiting for the other site …')]

/** @type {(p: Pair, isPaired: boolean) => Step} */
const firstCopyStep = (p, isPaired) => ({ title: 'Wait for the first copy', done: isPaired && p.point && `The recovery point is of ${instant(p.point)}.`,
  says: 'It goes on if you close this page, and resumes after an interruption.', body: () => [copyProgress(p), p.trouble && note('bad', capital(p.trouble))] })

/**
 * inviteSteps returns the steps at the primary. `there` is the title of the guide at the other site.
 * @type {(p: Pair, chosen: Choices, there: string) => Step[]}
 */
export function inviteSteps(p, { invited }, there) {
  const { invitation } = ownSecrets(), isPaired = !!invited && hasStandby(p)
  return [
    { title: 'Make an invitation', done: !!invitation || isPaired,
      says: h('p', {}, 'The sites must reach each other at port 7443, through ', manualLink('STANDBY#a-vpn-with-wireguard', 'a VPN'), '.'),
      body: () => ['standby', 'promoting', 'demoted', 'unconfirmed'].includes(p.role) ? note('busy', 'Only a site that serves its volumes can invite a standby.')
        : [p.role === 'invited' && note('busy', 'An invitation is waiting to be used. A new one replaces it.'), form(editing(inviteForm, p, '/v1/status', s => s.standby ?? p))] },
    { title: 'Enter it at the other site', done: isPaired && `${peerOf(p)} is the standby.`, body: () => invitation && showInvitation(invitation),
      says: `In its web interface, open Protection, Standby site, "${there}".` },
    firstCopyStep(p, isPaired)]
}

/** @param {Values} f */
const pairRequest = f => ({ token: f.token, limit: limitOf(f), addresses: f.addresses })

/** @param {Values} f */
const pairCommand = f => `pmsapp standby pair${limitFlag(f)}${addressFlags(f)}`

/**
 * previewPairing asks what pairing would do. An error about the invitation belongs to the field that has its token, and
 * so does one about addresses that only the invitation has.
 * @param {Values} f
 */
const previewPairing = f => change('POST', '/v1/standby/pair', { ...pairRequest(f), dry_run: true }).catch(e => {
  const isInvitation = e.field === 'invitation' || (e.field === 'addresses' && !f.addresses.length)

  throw isInvitation ? Object.assign(e, { field: 'token' }) : e
})

/** @param {Pair} p */
const invitationForm = p => form({
  key: 'standby-pair', button: 'Continue',
  fields: [{ name: 'token', label: 'Invitation', type: 'text-lines' }, limitField(p.limit), addressesField('Addresses of the primary', 'Without any, those in the invitation count.')],
  run: previewPairing, cli: (/** @type {Values} */ f) => `${pairCommand(f)} --dry-run`,
  done: (/** @type {PairPlan} */ plan, /** @type {Values} */ values) => setSecrets({ draft: { values, plan } }),
})

/** @param {Draft} draft */
function confirmPairing({ values, plan }) {
  const overwrites = plan.overwrites ?? [], isFailback = overwrites.length > 0
  return [stats([['Primary', plan.primary, `every ${span(plan.every_seconds)}`], ['Data', bytes(plan.bytes), count(plan.volumes, 'volume')], ['Space here', bytes(plan.free)],
    ['First copy', `${isFailback ? 'at most' : 'about'} ${span(Math.max(1, plan.seconds))}`, limitOf(values) ? `at ${bytes(limitOf(values))}/s` : 'if the line has 20 Mbit/s']]),
  !isFailback && plan.bytes > plan.free && note('bad', 'This site has too little space, so the first copy will stop before its end. Add a disk.'),
  isFailback ? h('div', { class: 'note bad' }, 'These volumes of this site are overwritten, and hosts lose them: ', listing(overwrites),
    '. A recovery point keeps what they have now. Only the differences are copied.') : note('good', 'No volume of this site is overwritten.'),
  plan.removed && h('div', { class: 'note busy' }, 'The primary does not list these any more, so a planned move back puts them into the trash: ', listing(plan.removed), '.'),
  manualSteps(plan.notes ?? []),
  form({
    key: 'standby-accept', button: isFailback ? 'Overwrite and pair' : 'Pair the sites', danger: isFailback,
    fields: [{ name: 'unencrypted', label: 'Keep the data unencrypted here, although the primary encrypts its disks', type: 'check', when: () => !!plan.unencrypted,
      check: (/** @type {boolean} */ is) => is ? '' : 'Accept this, or encrypt the disks of this site first.' }, typed('overwrite', () => isFailback)],
    send: (/** @type {Values} */ f) => ({ path: '/v1/standby/pair', body: { ...pairRequest(values), overwrite: overwrites, unencrypted: f.unencrypted } }),
    cli: () => pairCommand(values), done: saveChoicesWhenDone(() => {
      secrets = {}
      return { paired: '1' }
    }),
  }), h('p', {}, smallButton('Start again', () => setSecrets({})))]
}

/**
 * pairSteps returns the steps at the standby. `there` is the title of the guide at the other site.
 * @type {(p: Pair, chosen: Choices, there: string) => Step[]}
 */
export function pairSteps(p, { paired }, there) {
  const { draft } = ownSecrets(), isPaired = !!paired && p.role === 'standby'
  return [
    { title: 'Enter the invitation', done: !!draft || isPaired, body: () => invitationForm(p),
      says: `The other site makes it under Protection, Standby site, "${there}". This step changes nothing.` },
    { title: 'Check what will be copied', done: isPaired && `This site is the standby of ${peerOf(p)}.`, body: () => draft && confirmPairing(draft) },
    firstCopyStep(p, isPaired)]
}

const pairedEnd = () => h('p', {}, 'The sites are paired. ', h('a', { href: '#/standby' }, 'Show the standby site'))

/** @type {Guide} */
export const inviteGuide = {
  title: 'Invite a standby', icon: 'plus', says: 'This site has the data. Make the invitation with which another site copies it.',
  plan: (s, chosen) => ({ steps: inviteSteps(pairOf(s), chosen, pairGuide.title), end: [pairedEnd(), 'Print your recovery sheets again, because they now say how to fail over.'] }),
}

/** @type {Guide} */
export const pairGuide = {
  title: 'Use an invitation', icon: 'download', says: 'Make this site the standby of the site that has made the invitation.',
  plan: (s, chosen) => ({ steps: pairSteps(pairOf(s), chosen, inviteGuide.title), end: pairedEnd() }),
}
