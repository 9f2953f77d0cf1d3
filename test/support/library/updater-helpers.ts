import type { TestContext } from 'brittle'
import type { Policy } from '../../../lib/core/records/authority/policy.ts'
import { defaultPolicy } from '../../../lib/core/rollout/plan/defaults.ts'
import { smallPolicy } from '../../../lib/core/rollout/plan/presets.ts'
import { openUpdater } from '../../../lib/library/updater/open.ts'
import type { Updater, UpdaterOptions } from '../../../lib/library/updater/types.ts'
import { immediatePolicy, type LoopbackPublisher, type Published } from './loopback-publisher.ts'
import { platform } from './subscription-helpers.ts'

/** Starts at once, and does not stall as `immediatePolicy` does after four seconds without a report. */
export const longBakePolicy: Policy = {
  ...immediatePolicy,
  plan: {
    ...immediatePolicy.plan,
    stages: immediatePolicy.plan.stages.map((stage) => ({ ...stage, bakeMs: 3_600_000 }))
  }
}

/** Plan `small` with timers of a few seconds. */
export function quickSmallPolicy(
  nodes: number,
  openBlockMs = defaultPolicy.gate.openBlockMs
): Policy {
  const checkpointsMs = [1_000, 2_000, 3_000, 30_000, 60_000]
  const gate = { ...defaultPolicy.gate, checkpointsMs, settleMs: 1_000, openBlockMs }
  return smallPolicy(nodes, { ...defaultPolicy, gate })
}

/** The options of a short-lived app on the publisher's network. */
export function appOptions(publisher: LoopbackPublisher, name = 'app'): UpdaterOptions {
  const network = { host: '127.0.0.1', peers: [publisher.address], bootstrap: [] }
  const folder = publisher.folder(name)
  return {
    ...network,
    network: publisher.join,
    folder,
    platform,
    background: false,
    timeoutMs: 60_000
  }
}

/** Opens an updater, and closes it at teardown. */
export async function startApp(t: TestContext, options: UpdaterOptions): Promise<Updater> {
  const updater = await openUpdater(options)
  t.teardown(() => updater.close(), { order: 0 })
  return updater
}

/** One healthy run: confirms, updates and exits. Returns the label that ran. */
export async function runApp(t: TestContext, options: UpdaterOptions): Promise<string> {
  const updater = await startApp(t, options)
  await updater.confirm()
  await updater.update()
  await updater.close()
  return updater.current.label
}

/** Publishes `1.0.SEQ`, which supersedes `before`. */
export async function publishVersion(
  publisher: LoopbackPublisher,
  seq: number,
  before: Published | null = null,
  policy = longBakePolicy
): Promise<Published> {
  const fields = { policy, supersedes: before?.id ?? null }
  return await publisher.release(seq, { 'site/index.html': `version ${seq}` }, fields)
}
