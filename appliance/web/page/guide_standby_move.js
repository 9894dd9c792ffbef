// @ts-check
// The guides for a planned move and for a failback. Each has steps for both sites. The roles change meanwhile, so the
// URL records which side this site is on.
import { h } from './dom.js'
import { listing, whenLoaded } from './parts.js'
import { asks, form } from './form.js'
import { note, previewed, waitingNote } from './guide.js'
import { opens, saveChoices } from './guide_links.js'
import { describeObstacle, hasStandby, pairOf, peerOf } from './standby_state.js'
import { addressFlags, ownAddressesField } from './standby_settings.js'
import { inviteSteps, pairSteps } from './guide_standby_pair.js'
import { accessFlags, awaitPromotionStep, checkAgainButton, inUseNote, newExports, noExportsField, oldGuestsField, previewFacts, promotionNotes,
  siteDifferences, waitingHostsNote, widenAccessField } from './guide_standby_promote.js'

/** @import { Guide, Plan, Values } from './guide.js' */
/** @import { Obstacle, Pair } from './standby_state.js' */
/** @import { PromotionPlan } from './guide_standby_promote.js' */

/** @param {{volumes: string[], in_use?: string[], obstacles?: Obstacle[], unanswered?: boolean}} plan */
function confirmDemotion(plan) {
  if (plan.in_use) return inUseNote(plan)

  const force = { name: 'force', label: 'Demote this site in spite of these obstacles', type: 'check', when: () => !!plan.obstacles?.some(o => o.kind !== 'waiting-hosts') }
  return [plan.obstacles?.map(o => note('bad', describeObstacle(o))),
    plan.unanswered && note('busy', 'The standby has not said whether it can take over.'), (plan.obstacles || plan.unanswered) && checkAgainButton(),
    h('div', { class: 'note busy' }, 'No host can use these volumes here afterwards: ', listing(plan.volumes), '.'),
    form({ key: 'standby-demote', button: 'Demote this site', danger: true, fields: [force],
      send: (/** @type {Values} */ f) => ({ path: '/v1/standby/demote', body: { force: f.force } }),
      cli: (/** @type {Values} */ f) => `pmsapp standby demote${f.force ? ' --force' : ''}` })]
}

const cancelDemotionButton = () => asks({ text: 'Cancel the move', key: 'standby-resume', title: 'Cancel the move', danger: false,
  says: 'Hosts can use the volumes here again. That is possible until the sites have swapped their roles.',
  change: { path: '/v1/standby/demote', body: { cancel: true } }, cli: 'pmsapp standby demote --cancel' })

/** @type {(p: Pair) => Plan} */
const moveAway = p => ({
  title: `Planned move to ${peerOf(p)}`,
  steps: [
    { title: 'Shut the guests down, and demote this site', done: p.role === 'demoted' || p.role === 'standby', says: 'Their hosts have to log out, too.',
      body: () => whenLoaded(previewed('/v1/standby/demote', { dry_run: true }, previewFacts(p)), confirmDemotion) },
    { title: 'Promote the other site', done: p.role === 'standby', says: `In the web interface of ${peerOf(p)}, open Protection, Standby site, "Planned move".`,
      body: () => [waitingNote(`Waiting for ${peerOf(p)} …`), h('p', {}, cancelDemotionButton())] }],
  end: `This site is the standby of ${peerOf(p)} now. Start the guests there.`,
})

/** @type {(p: Pair, plan: PromotionPlan) => any} */
function confirmPromotion(p, plan) {
  if (plan.primary !== 'demoted') {
    return [note('busy', plan.primary === 'unreachable' ? `This site cannot reach ${peerOf(p)}. Check the VPN.` : `${peerOf(p)} is not demoted yet.`), checkAgainButton()]
  }
  return waitingHostsNote(plan) ?? [h('div', { class: 'note good' }, `${peerOf(p)} is demoted. This site takes over its volumes with their last writes.`), newExports(plan), siteDifferences(plan),
    plan.addresses && h('p', {}, `Unless you give other addresses, ${peerOf(p)} will pull from ${plan.addresses.join(', ')}.`), form({
    key: 'standby-promote', button: 'Promote this site', fields: [oldGuestsField(plan), noExportsField(), widenAccessField(plan), ownAddressesField()],
    send: (/** @type {Values} */ f) => ({ path: '/v1/standby/promote', body: { no_exports: f.no_exports, widen_access: f.widen_access, addresses: f.addresses } }),
    cli: (/** @type {Values} */ f) => `pmsapp standby promote${accessFlags(f)}${addressFlags(f)}`,
  })]
}

/** @type {(p: Pair) => Plan} */
const moveHere = p => ({
  title: 'Planned move to this site',
  steps: [
    { title: 'Demote the other site, and promote this one', done: p.role === 'promoting' || p.role === 'primary',
      says: `First open Protection, Standby site, "Planned move" in the web interface of ${peerOf(p)}.`,
      body: () => [p.failure && note('bad', `The last promotion was given up: ${p.failure}`),
        whenLoaded(previewed('/v1/standby/promote', { dry_run: true }, previewFacts(p)), plan => confirmPromotion(p, plan))] },
    awaitPromotionStep(p)],
  end: [`This site is the primary now, and ${peerOf(p)} is its standby.`, p.promoted && promotionNotes(p)],
})

/** @type {Guide} */
export const moveGuide = {
  title: 'Planned move', icon: 'right', says: 'Let the two sites swap their roles. The guests are off meanwhile, and no write is lost.',
  plan(s, chosen) {
    const p = pairOf(s), to = chosen.to ?? (['standby', 'promoting'].includes(p.role) ? 'here' : hasStandby(p) || p.role === 'demoted' ? 'there' : '')
    if (!to) return { steps: [], end: 'A planned move needs a primary with a standby.' }
    if (!chosen.to) saveChoices({ to })
    return to === 'here' ? moveHere(p) : moveAway(p)
  },
}

/** @type {Guide} */
export const failbackGuide = {
  title: 'Failback', icon: 'restore', says: 'After a failover, make the former primary the standby. A planned move can then bring the guests back.',
  plan(s, chosen) {
    const p = pairOf(s), side = chosen.side ?? (p.former ? 'promoted' : 'former')
    if (!chosen.side) saveChoices({ side })
    const [first, ...rest] = (side === 'promoted' ? inviteSteps : pairSteps)(p, chosen, failbackGuide.title)
    const before = side === 'promoted' ? `First stop all guests at ${peerOf(p)}, also those that hang, and log their hosts out.`
      : 'These steps are for the site whose data is replaced. First stop all guests here, also those that hang, and log their hosts out.'
    return {
      steps: [{ ...first, says: [before, first.says] }, ...rest],
      end: ['The sites are paired again. To bring the guests back, make a planned move.', h('p', {}, opens('Planned move…', 'standby-move'))],
    }
  },
}
