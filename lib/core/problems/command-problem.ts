/** A release command that waits for an outage to end, or keeps a node from installing later releases. */
import { MINUTE, SECOND } from '../base/units.ts'
import { releaseCommandName } from '../records/ota-json/process-names.ts'
import { roughly } from './fault-text.ts'
import { labelOf, type Subject } from './remedies.ts'
import { remedy } from './remedy.ts'
import type { Problem } from './types.ts'

/** A queued release would wait for the rollout anyway, so a short migration is no problem. */
const usualMs = MINUTE

const outageSigns = new Map([
  ['no-connection', 'it cannot reach a service'],
  ['app-failing', 'it has failed, and the installed version fails too']
])

export function commandProblem({
  node,
  channel,
  isLocal
}: Subject): Omit<Problem, 'channel' | 'node'> | null {
  const { command } = node.faults ?? {}
  if (command === undefined) return null
  const { state, forMs } = command
  const index = channel.releases.findIndex((one) => one.release === command.release)
  const hasLater = index < 0 || channel.releases.slice(0, index).some(({ isAborted }) => !isAborted)
  const sign = outageSigns.get(state)
  if (sign === undefined && state !== 'abandoned' && !(hasLater && forMs >= usualMs)) return null
  const release = channel.releases[index]?.release ?? null
  const subject =
    release === null ? 'a release command' : `the release command of ${labelOf(channel, release)}`
  const stop = isLocal
    ? ({ kind: 'node-stop-run', process: releaseCommandName } as const)
    : ({ kind: 'stop-command', process: releaseCommandName, node: node.key.slice(0, 8) } as const)
  const figure = { value: Math.round(forMs / SECOND), unit: 'seconds' } as const
  if (sign !== undefined) {
    const since = forMs > 0 ? `, for ${roughly(forMs)} so far` : ''
    const purpose = 'if there is no outage, to give up and report its output'
    const text = `${subject} waits for an outage to end${since}: ${sign}`
    const remedies = [remedy(purpose, stop)]
    return { kind: 'outage', severity: 'warning', release, text, figure, remedies }
  }
  return {
    kind: 'process',
    severity: 'warning',
    release,
    process: releaseCommandName,
    text: `${subject} has been running for ${roughly(forMs)}, and later releases wait for it`,
    figure,
    remedies: [remedy('to end it, which may leave a migration unfinished', stop)]
  }
}
