// @ts-check
// The guide "Force quorum" for three or more nodes. One survivor starts a new cluster, and the others rejoin it.
import { h } from './dom.js'
import { path } from './api.js'
import { shell } from './format.js'
import { asks, form } from './form.js'
import { whenLoaded, manualSteps, note, previewed, shortList, waitingNote, healthFingerprint } from './guide.js'
import { forceAllStep } from './guide_force_all.js'
import { sheetNeededWarning } from './encryption_sheet.js'
import { hrefWithChoices, saveChoices, saveChoicesWhenDone, opens } from './guide_links.js'

/** @import { Choices, Plan, Status, Step } from './guide.js' */

/**
 * @typedef {object} NewClusterPreview is the response to POST /v1/cluster/alone with "anew".
 * @property {string} node
 * @property {boolean} [needs_sheet]
 * @property {{name: string, away_since?: string}[]} others
 * @property {string} [last_leader]
 * @property {{volume: string}[]} [waiting]
 */

/**
 * @typedef {object} Recovery is the way on that the warning "no-leader" has among its arguments.
 * @property {string[]} missing
 * @property {string} [chosen]
 * @property {string[]} [others]
 * @property {boolean} [encrypted]
 */

/** @type {(s: Status) => Recovery | undefined} */
export const recoveryOf = s => s.alerts?.find(a => a.kind === 'no-leader')?.arguments?.recovery

/** @type {(done: boolean) => string} */
const mustBeTicked = is => is ? '' : 'Make sure of this first.'

/**
 * elsewherePlan is the plan of the guide on a node that is not the one to force quorum.
 * @type {(s: Status, r: Recovery) => Plan}
 */
export function elsewherePlan(s, r) {
  const missing = shortList(r.missing)
  return { steps: [{
    title: r.chosen ? `Continue on ${r.chosen}` : 'Start a missing node',
    says: [`Start ${missing} if you can: no data is lost, and this step ends by itself.`,
      r.chosen ? `Otherwise make sure that ${missing} are switched off. Then open this guide in the web interface of ${r.chosen}, which is the best survivor to begin a new cluster.`
        : 'No survivor can force quorum. If the missing nodes are gone for good, see "Most catalogs are lost" in the manual.',
      s.problems?.find(p => p.cause.kind === 'no-leader')?.details] }] }
}

/**
 * stopSteps come first if further nodes have survived. The parameter `stopped` has their names.
 * @type {(s: Status, stopped: string[], chosen: Choices) => Step[]}
 */
function stopSteps(s, stopped, { off, left }) {
  if (!stopped.length) return []

  const r = recoveryOf(s), running = s.nodes.filter(n => stopped.includes(n.name) && n.state !== 'dead').map(n => n.name)
  const missing = s.nodes.map(n => n.name).filter(name => name !== s.answered_by && !stopped.includes(name))
  return [
    { title: 'Make sure that the missing nodes are off', done: !!off || !!left,
      says: `Start ${shortList(missing)} if you can: no data is lost, and this guide ends by itself.`,
      body: () => [h('p', {}, `Otherwise check that ${shortList(missing)} are switched off, and not just unreachable.`),
        h('p', {}, h('a', { class: 'button small main', href: hrefWithChoices({ off: '1' }) }, 'They are off'))] },
    { title: 'Stop the other survivors', done: !!left || !running.length,
      says: [`${s.answered_by} begins a new cluster, and ${shortList(stopped)} will rejoin it with all data.`, s.problems?.find(p => p.cause.kind === 'no-leader')?.details],
      body: () => [manualSteps([[`On ${shortList(running)}, type:`, `systemctl stop ${r?.encrypted ? 'pmsapp-tang.socket ' : ''}pmsapp`]]),
        waitingNote(`Waiting for ${shortList(running)} to stop …`)] }]
}

/**
 * rejoinSteps bring the other survivors and their volumes back.
 * @type {(s: Status, stopped: string[], chosen: Choices) => Step[]}
 */
function rejoinSteps(s, stopped, chosen) {
  if (!stopped.length) return []

  const former = s.nodes.filter(n => stopped.includes(n.name) && n.state === 'not joined').map(n => n.name)
  const warns = (/** @type {string} */ kind, /** @type {string} */ name) => s.alerts?.some(a => a.kind === kind && a.subject?.name === name)
  const offer = (/** @type {string} */ name) => warns('split-brain', name) ? note('bad', `${name} has writes that this cluster lacks. The overview says how to choose a side.`)
    : !warns('superseded', name) ? waitingNote(`Waiting for ${name} …`)
      : h('p', {}, asks({ text: `Rejoin ${name}`, key: `rejoin-${name}`, title: `Rejoin ${name}`, danger: false, says: 'The node restarts as a member of this cluster, and keeps its replicas.',
        change: { path: path('nodes', name, 'rejoin'), body: {} }, cli: `pmsapp node rejoin ${shell(name)}` }))
  return [
    { title: 'Start the other survivors, and let them rejoin', done: !former.length,
      body: () => [manualSteps([[`On ${shortList(former)}, type:`, 'systemctl start pmsapp']]), former.map(offer)] },
    forceAllStep(s, chosen)]
}

/**
 * newClusterPlan is the plan of the guide "Force quorum" in a cluster of three or more nodes. The URL has the other
 * survivors in `survivors`. Once the admin has confirmed, `left` is the number of volumes that stay unavailable.
 * @type {(s: Status, chosen: Choices) => Plan}
 */
export function newClusterPlan(s, chosen) {
  const { left, survivors } = chosen
  const others = s.nodes.filter(n => n.name !== s.answered_by), gone = others.filter(n => n.state === 'not joined').map(n => n.name)
  const stopped = [...new Set([...survivors?.split(',') ?? [], ...recoveryOf(s)?.others ?? []])]
  const unavailable = s.volumes.filter(v => !v.served), isBack = !stopped.length && others.some(n => n.voter && n.state === 'alive')
  if (s.leader && (!left || isBack)) return { steps: [], end: `${s.leader} is the leader, so the cluster has quorum.` }
  if (stopped.length) saveChoices({ survivors: stopped.join() })

  const missing = others.map(n => n.name).filter(name => !stopped.includes(name))
  return {
    title: `Force quorum without ${shortList(missing)}`,
    steps: [
      ...stopSteps(s, stopped, chosen),
      { title: stopped.length ? 'Force quorum' : 'Make sure that the others are off, and force quorum', done: !!left,
        says: [!stopped.length && 'Start the missing nodes if you can: no data is lost, and this step ends by itself.',
          `${stopped.length ? '' : 'Otherwise '}${s.answered_by} starts a new cluster with the replicas that it has. This needs the admin token or the token of this node, because users cannot log in now.`],
        body: () => whenLoaded(previewed('/v1/cluster/alone', { anew: true, partly: true }, healthFingerprint(s)), plan => confirmForm(plan, missing)) },
      { title: 'Restart the node, and serve the volumes', done: !!s.leader && unavailable.length <= Number(left),
        says: 'You can close this tab. Passwords, tokens, home addresses and pools stay as they are.',
        body: () => s.leader ? [waitingNote(`${shortList(unavailable.map(v => v.name))} ${unavailable.length === 1 ? 'is' : 'are'} not available yet …`),
          h('p', { class: 'hint' }, 'If that lasts for more than a minute, the warnings under Maintenance say why.')] : waitingNote('Waiting for the node …') },
      ...rejoinSteps(s, stopped, chosen)],
    end: [stopped.length ? `${s.leader} leads, and ${shortList(stopped)} ${stopped.length === 1 ? 'has' : 'have'} rejoined.` : `${s.leader} leads alone, and new writes have only one copy.`, manualSteps([
      'Start the guests, and have them check their file systems.',
      gone.length ? `${shortList(gone)} ${gone.length === 1 ? 'is' : 'are'} superseded. The overview says how a node comes back. Remove each that is gone for good.` : '',
      'Take over the repositories under Backups. Until then they are only read.']),
    h('p', {}, unavailable.length > 0 && opens('Choose replicas for the other volumes…', 'force'))],
  }
}

/** @type {(plan: NewClusterPreview, missing: string[]) => any} */
function confirmForm(plan, missing) {
  const { node, others, last_leader: last, waiting = [] } = plan
  const when = (/** @type {string} */ time) => new Date(time).toLocaleString(), partly = waiting.length > 0
  const majority = others.length > 3 ? `${Math.floor((others.length + 1) / 2) + 1} of the other nodes` : shortList(others.map(n => n.name))
  return [
    h('p', {}, last ? `${node} last had a leader at ${when(last)}.` : `${node} does not know when it last had a leader.`,
      others.map(n => n.away_since ? ` ${n.name} had been offline since ${when(n.away_since)}.` : '')),
    note('bad', `If ${majority} have run together without ${node}, what was written and changed then is lost. ${node} cannot know whether they have.`),
    partly && note('busy', `This node has no in-sync replica of ${shortList(waiting.map(w => w.volume))}. These stay unavailable until you force them.`),
    sheetNeededWarning(plan),
    form({ key: `anew-${partly}`, button: 'Force quorum', danger: true, fields: [
      { name: 'off', type: 'check', label: `${shortList(missing)} are switched off, and nobody has forced quorum on one of them`, check: mustBeTicked },
      { name: 'stopped', type: 'check', label: 'All guests are stopped', check: mustBeTicked },
      { name: 'loss', type: 'check', label: 'I accept that writes may be lost', check: mustBeTicked }],
    send: () => ({ path: '/v1/cluster/alone', body: { anew: true, other_is_off: true, partly } }),
    cli: () => `pmsapp cluster force-quorum --new-cluster${partly ? ' --partial' : ''}`, done: saveChoicesWhenDone(() => ({ left: String(waiting.length) })) })]
}
