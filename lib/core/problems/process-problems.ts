/** The problems of a node's workers and scheduled jobs. */
import type { NodeFaults } from '../records/node-faults.ts'
import { processNamePattern } from '../records/ota-json/process-names.ts'
import { labelOf, onNode, undoChange, showFailure, showOutput, type Subject } from './remedies.ts'
import { remedy, type Remedy } from './remedy.ts'
import type { Problem } from './types.ts'

type ProcessFault = NonNullable<NodeFaults['processes']>[number]

export function processProblems(subject: Subject): readonly Omit<Problem, 'channel' | 'node'>[] {
  const { release, faults } = subject.node
  const label = release === null ? '' : ` of ${labelOf(subject.channel, release)}`
  return (faults?.processes ?? []).map((fault) => ({
    kind: 'process',
    severity: fault.state === 'crashing' || fault.state === 'unhealthy' ? 'critical' : 'warning',
    release,
    process: fault.name,
    text: `process "${fault.name}"${label} ${describeProcessFault(fault)}`,
    figure: null,
    remedies: remediesOf(subject, fault)
  }))
}

/** Follows the name of the process. */
export function describeProcessFault({ state, dueMs, exit }: ProcessFault): string {
  // oxlint-disable-next-line no-restricted-globals -- It reads no clock.
  const time = new Date(dueMs ?? 0).toJSON() as string | null
  const run = `its run of ${time?.slice(0, 16).replace('T', ' ')} UTC`
  const texts = new Map([
    ['crashing', 'keeps crashing'],
    ['unstable', 'has crashed repeatedly, and more often than before'],
    ['unhealthy', 'fails its health check'],
    ['failed', `failed ${run}`],
    ['missed', `missed ${run}, since no node could start it in time`],
    ['skipped', `missed ${run}, since the run before it had not ended`],
    ['lost', `did not finish ${run}, since its node stopped`],
    ['unassigned', 'runs on no node'],
    ['unknown', "does not exist, but this node's [app] processes names it"]
  ])
  return `${texts.get(state) ?? `has a fault (${state})`}${exit === '' ? '' : `: it ${exit}`}`
}

function remediesOf(subject: Subject, { name, state }: ProcessFault): readonly Remedy[] {
  if (state === 'unknown' || state === 'unassigned') {
    return [onNode(subject, 'to choose its processes', { kind: 'node-choose-processes' })]
  }
  // A node chooses the name, so only a plain word may become part of a command.
  const named = processNamePattern.test(name) ? name : undefined
  const output = showOutput(subject, 'to see its output', named)
  if (state === 'skipped') return [...stopRun(subject, name), output]
  if (!['crashing', 'unstable', 'unhealthy', 'failed'].includes(state)) return [output]
  return [showFailure(subject), output, ...undoChange(subject)]
}

/** The run may be on another node of the channel, which had the schedule before. */
function stopRun({ isLocal, channel: { channel } }: Subject, name: string): readonly Remedy[] {
  if (!processNamePattern.test(name) || !/^[a-z0-9][a-z0-9.-]*$/.test(channel)) return []
  const purpose = 'to end a run that hangs'
  if (isLocal) return [remedy(purpose, { kind: 'node-stop-run', process: name })]
  return [remedy(purpose, { kind: 'stop-run', channel, process: name })]
}
