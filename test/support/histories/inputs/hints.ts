/** An operator who does what the node's `status` and `why` suggest. */
import { ownProblems } from '../../../../lib/daemon/status/own-problems.ts'
import type { Published } from '../published.ts'
import type { NodeHost } from '../server.ts'
import type { Operator } from './operator.ts'

/** The commands that can bring a node to a release. */
const suggestion = /ota-node (apply|unhold|unpin|unskip|quarantine clear)\b([^`"]*)/

/** What the node says about itself, and whether that names a condition that is not met. */
async function readAdvice(host: NodeHost, release: Published) {
  const { node, process } = host
  const [status, why] = [await node!.status(), await node!.why(release.name).catch(() => null)]
  const fleet = {
    trustState: process!.authority.trustState,
    pool: process!.pool,
    nowMs: process!.clock.wallMs(),
    names: new Map()
  }
  const remedies = ownProblems(status, await host.report(), fleet).flatMap((one) => one.remedies)
  const unmet = why?.conditions.filter(({ ok }) => ok === false) ?? []
  const texts = [...remedies.map(({ command }) => command), ...unmet.map(({ text }) => text)]
  return {
    texts: [...texts, why?.sentence ?? '', why?.hint ?? ''],
    unmet: unmet.map(({ id }) => id)
  }
}

/** Runs the suggested commands. Returns the conditions that keep the node from the release. */
export async function followHints(
  operator: Operator,
  release: Published
): Promise<readonly string[]> {
  const { host } = operator
  const { wishes } = host
  const { texts, unmet } = await readAdvice(host, release)
  for (const [, command, rest = ''] of texts.map((text) => suggestion.exec(text) ?? [])) {
    const now = rest.includes('--now')
    if (command === 'unhold' && host.isHeld) await host.setHold(false)
    if (command === 'unpin') await operator.pin(null)
    if (command === 'unskip') await operator.skip(release, false)
    if (command === 'quarantine clear') await operator.clear(release)
    if (command === 'apply' && !(now ? wishes.appliedNow : wishes.applied).has(release))
      await operator.apply(release, { now, skipWindow: false })
  }
  return unmet
}
