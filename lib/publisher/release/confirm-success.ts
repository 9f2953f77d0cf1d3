/** Asks the nodes once more before a rollout is reported as a success. */
import { toHex } from '../../core/base/bytes.ts'
import { escapeText } from '../../core/base/format-text.ts'
import { formatAge } from '../../core/base/quantities.ts'
import { sleep } from '../../core/base/sleep.ts'
import { SECOND } from '../../core/base/units.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { compareOrder } from '../../core/trust/state/release-order.ts'
import { fromZ32, toShortZ32 } from '../../core/trust/z32.ts'
import { isRevoked } from '../members/find-node.ts'
import { readKnownNodes, retentionMs, type KnownNode } from '../members/known-nodes.ts'
import { answerMs } from '../fleet/node-poller.ts'
import type { NodeList } from '../fleet/types.ts'
import type { PeerSession } from '../network/peer-session.ts'
import type { RolloutObserver } from '../fleet/rollout-observer.ts'
import type { Operation } from '../context.ts'
import type { LackingNode } from './lacking-nodes.ts'
import { repeatVerdict, type RolloutVerdict } from './rollout-result.ts'
import { releaseName } from './select.ts'

const describedMax = 10

interface ObservedHome extends Pick<PeerSession, 'publisher' | 'authority' | 'peer'> {
  readonly observer: RolloutObserver
}

/** Returns the verdict according to current reports, and warns of each node that lacks the release. */
export async function confirmSuccess(
  operation: Operation,
  home: ObservedHome,
  release: KnownRelease,
  first: RolloutVerdict
): Promise<RolloutVerdict> {
  const { observer, publisher } = home
  const list = await pollNodes(operation, home)
  const status = observer.poll(list).find(({ channel }) => channel === release.body.channel)
  const verdict = repeatVerdict(first, release, status, observer.outcomeOf(release))
  if (verdict.code !== null) return verdict
  const known = await readKnownNodes(publisher)
  const named = verdict.lacking.map((node) => {
    const name = known.find(({ key }) => key === node.key)?.names[0]?.name
    return name !== undefined && node.key.startsWith(node.name) ? { ...node, name } : node
  })
  const lacking = [...named, ...unlistedNodes(home, list, release, known)]
  const subject = `${releaseName(release)} is not served by`
  const { out } = operation
  for (const { name, detail } of lacking.slice(0, describedMax))
    out.warn(`${subject} ${escapeText(name)} (${escapeText(detail)})`)
  const others = lacking.slice(describedMax).map(({ name }) => escapeText(name))
  if (others.length > 0) out.warn(`${subject} ${others.join(', ')}; see: ota-publish nodes`)
  const orders = (status?.releases ?? []).map(({ body }) => compareOrder(body, release.body))
  if (orders[0] === 0 && orders[1] === 0) {
    out.warn(
      `${releaseName(release)} shares its number, so no further node installs it; unless another job settles this, run: ota-publish release ${toShortZ32(release.id)}`
    )
  }
  const planned = release.body.policy.plan.nodes
  const accounted = (status?.nodeRows.length ?? 0) + lacking.length - named.length
  if (!list.sample && accounted < planned)
    out.warn(
      `${releaseName(release)} was planned for ${planned} nodes, but only ${accounted} of them are known`
    )
  if (list.sample) out.warn(`only ${list.nodes.length} of about ${list.total} nodes were asked`)
  return { ...verdict, lacking }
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

/** The members that this home saw before the release, and that its peers no longer list. */
function unlistedNodes(
  { peer: { pool }, authority }: ObservedHome,
  { nodes, sample, atMs }: NodeList,
  { body }: KnownRelease,
  known: readonly KnownNode[]
): readonly LackingNode[] {
  if (sample) return []
  const listed = new Set(nodes.map(({ key }) => key))
  return (
    known
      .filter(({ key, channel }) => !listed.has(key) && channel === body.channel)
      .filter(({ seenMs }) => seenMs < body.head.issuedMs && atMs - seenMs < retentionMs)
      // No peer may know the membership of a node that was alone.
      .filter(
        (node) =>
          pool.memberOf(fromZ32(node.key)) !== null ||
          (node.isAlone === true && node.slots.length > 0 && !isRevoked(node, authority.trustState))
      )
      .filter(({ key }) => pool.presence.get(toHex(fromZ32(key)))?.state !== 'left')
      .map(({ key, names, seenMs }) => ({
        key,
        name: names[0]?.name ?? toShortZ32(fromZ32(key)),
        state: 'offline',
        version: null,
        detail: `offline, last seen ${formatAge(atMs - seenMs)}`
      }))
  )
}
