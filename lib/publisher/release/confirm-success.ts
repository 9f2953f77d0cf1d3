/** Asks the nodes once more before a rollout is reported as a success. */
import { toHex } from '../../core/base/bytes.ts'
import { escapeText } from '../../core/base/format-text.ts'
import { sleep } from '../../core/base/sleep.ts'
import { SECOND } from '../../core/base/units.ts'
import { readIsOldVersionUnhealthy } from '../../core/records/released-sentences.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { compareOrder } from '../../core/trust/state/release-order.ts'
import { toShortZ32 } from '../../core/trust/z32.ts'
import { answerMs } from '../fleet/node-poller.ts'
import type { NodeList } from '../fleet/types.ts'
import type { PeerSession } from '../network/peer-session.ts'
import type { RolloutObserver } from '../fleet/rollout-observer.ts'
import type { Operation } from '../context.ts'
import { repeatVerdict, type RolloutVerdict } from './rollout-result.ts'
import { releaseName } from './select.ts'
import { monitoredNodes } from '../fleet/followers.ts'
import { countedNodes, sampleScale } from '../fleet/rollout-state.ts'

const describedMax = 10
/** A node signs its verdict after a sync with its peers, which they answer every ten seconds. */
const verdictMs = 25 * SECOND

interface ObservedHome extends Pick<PeerSession, 'publisher' | 'authority' | 'peer'> {
  readonly observer: RolloutObserver
}

/**
 * Returns the verdict according to current reports, and warns of each node that lacks the release.
 * Null if the caller must go on waiting.
 */
export async function confirmSuccess(
  operation: Operation,
  home: ObservedHome,
  release: KnownRelease,
  first: RolloutVerdict
): Promise<RolloutVerdict | null> {
  const { observer } = home
  const list = await pollNodes(operation, home)
  const status = observer.poll(list).find(({ channel }) => channel === release.body.channel)
  const verdict = repeatVerdict(first, release, status, observer.outcomeOf(release))
  if (verdict === null || verdict.code !== null) return verdict
  await awaitVerdict(operation, home, release)
  const { lacking } = verdict
  const subject = `${releaseName(release)} is not served by`
  const { out } = operation
  // Followers upgrade after the members, and are summed up in one line.
  const monitored = new Set(monitoredNodes(list.nodes))
  const followers = new Set(list.nodes.flatMap((node) => (monitored.has(node) ? [] : node.key)))
  const members = lacking.filter(({ key }) => !followers.has(key))
  for (const { key, name, detail } of members.slice(0, describedMax)) {
    const reason = list.nodes.find((node) => node.key === key)?.reason ?? null
    const yet = readIsOldVersionUnhealthy(reason) ? ' yet' : ''
    out.warn(`${subject} ${escapeText(name)}${yet} (${escapeText(detail)})`)
  }
  const others = members.slice(describedMax).map(({ name }) => escapeText(name))
  if (others.length > 0) out.warn(`${subject} ${others.join(', ')}; see: ota-publish nodes`)
  const orders = (status?.releases ?? []).map(({ body }) => compareOrder(body, release.body))
  if (orders[0] === 0 && orders[1] === 0) {
    out.warn(
      `${releaseName(release)} shares its number, so no further node installs it; unless another job settles this, run: ota-publish release ${toShortZ32(release.id)}`
    )
  }
  const planned = release.body.policy.plan.nodes
  const accounted = countedNodes(status?.nodeRows ?? []).length
  if (!list.sample && accounted < planned)
    out.warn(
      `${releaseName(release)} was planned for ${planned} nodes, but only ${accounted} of them are known`
    )
  if (sampleScale(list) > 1)
    out.warn(`only ${list.nodes.length} of about ${list.total} nodes were asked`)
  return verdict
}

/**
 * This command can find a rollout complete before any node has signed that. Only verdicts are stored,
 * so if the nodes were lost in between, a new node would install the previous release.
 */
async function awaitVerdict(
  { signal }: Operation,
  { publisher: { clock }, peer, observer }: ObservedHome,
  release: KnownRelease
): Promise<void> {
  const { pool } = peer
  const hex = toHex(release.id)
  if (observer.outcomeOf(release) !== 'completed') return
  // Nodes without presence records may be too old to sign one.
  if (!pool.reporters(hex).some((node) => pool.presence.has(node.hex))) return
  const endMs = clock.steadyMs() + verdictMs
  while (
    pool.finalVerdicts(hex).completed.length === 0 &&
    clock.steadyMs() < endMs &&
    !signal.aborted
  )
    await sleep(clock, SECOND / 10, signal)
}

/** Waits until every online node has answered, or has had the time to. */
async function pollNodes(
  { signal }: Operation,
  { publisher: { clock }, peer, observer }: ObservedHome
): Promise<NodeList> {
  const startMs = clock.steadyMs()
  peer.gossip?.status.poll()
  for (;;) {
    await sleep(clock, SECOND / 10, signal)
    const list = observer.nodes.read()
    const elapsedMs = clock.steadyMs() - startMs
    const isAnswered = list.nodes.every(
      ({ state, ageMs }) => state === 'offline' || state === 'unknown' || ageMs <= elapsedMs
    )
    if ((isAnswered && observer.nodes.isComplete) || elapsedMs >= answerMs || signal.aborted)
      return list
  }
}
