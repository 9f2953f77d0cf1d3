/** Keeps the members of a cluster from taking a release that may have made members fail. */
import { equal } from '../../base/bytes.ts'
import { SECOND } from '../../base/units.ts'
import { hasSucceeded, isWithdrawn, type Reporter } from '../../evidence/reports/reporter.ts'
import { isActive, tallyOf, type RolloutContext } from './context.ts'
import { isResourceHoldOverridden, resourceHolders, findingWait } from './resource-hold.ts'
import { includesId } from '../state/input.ts'
import type { Run } from '../state/memory.ts'
import { describeWait } from '../state/wait-text.ts'

/** A canary needs this long to notice that members fail, and to report it. */
const noticeMs = 45 * SECOND

const victimText =
  'its app failed after a canary began this release, so it waits for a recovery or for ota-publish widen --all'

/** Whether the release is a rollback that needs no turn. */
export function undoesOutage({ input, facts }: RolloutContext, run: Run): boolean {
  return input.node.isGroupDown === true && facts.isRollback && isActive(run)
}

/** Why the member may not take the release whatever its turn, or null. */
export function suspectedHarm(context: RolloutContext, run: Run): string | null {
  const { input, facts } = context
  if (input.node.hasGroup !== true) return null
  if (includesId(facts.id, input.self.appliedNow) || undoesOutage(context, run)) return null
  if (precedesFailure(context, run)) return victimText
  // A hold would let a stage fill, and each further member might take down another.
  const isHeld = resourceHolders(context).some(({ key }) => !equal(key, input.self.nodeKey))
  const finding = isHeld ? findingWait(context) : null
  return finding && describeWait(finding)
}

/** Whether the member fails, and the release came too early to be meant as its fix. */
function precedesFailure(context: RolloutContext, run: Run): boolean {
  const { input, facts, wakeup } = context
  const { failingForMs, failsAlone = false, blocksGroup = false, isGroupDown = false } = input.node
  if (failingForMs === undefined || isResourceHoldOverridden(context, run.stage)) return false
  if (resourceHolders(context).length > 0) return true
  const failedMs = input.nowMs - Math.floor(failingForMs)
  const seenRunningMs = ({ hex }: Reporter): number => {
    const record = input.pool.presence.get(hex)
    return record && facts.hex.startsWith(record.running) ? record.heardMs : Infinity
  }
  const earlier = tallyOf(context)
    .canaries.filter(
      ({ key, receivedMs }) => receivedMs < failedMs && !equal(key, input.self.nodeKey)
    )
    .filter((canary) => !isWithdrawn(canary) || seenRunningMs(canary) < Infinity)
  if (earlier.length === 0) return false
  if (!wakeup.reached(failedMs + noticeMs)) return true
  if (!isGroupDown) return !failsAlone && !blocksGroup
  // A canary that has a result or is off cannot block the rollout. Any other would have by now,
  // unless it began only after it had failed itself, as at a block height.
  return earlier.some(
    (canary) =>
      hasSucceeded(canary) || canary.result.failures > 0 || seenRunningMs(canary) < failedMs
  )
}
