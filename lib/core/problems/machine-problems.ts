/** The faults of a machine: a wrong clock, a missing disk, and optional parts. */
import { formatDuration } from '../base/quantities.ts'
import { DAY, HOUR, MINUTE, SECOND } from '../base/units.ts'
import { probeFault, type PartFault } from '../records/node-faults.ts'
import { onNode, type Subject } from './remedies.ts'
import type { Remedy } from './remedy.ts'
import type { Problem } from './types.ts'

type Finding = Omit<Problem, 'channel' | 'node'>

export function clockFault(subject: Subject): Finding | null {
  const { clock } = subject.node.faults ?? {}
  if (clock === undefined) return null
  const offMs = Math.abs(clock.aheadMs)
  const unit = [DAY, HOUR].find((ms) => offMs >= 2 * ms) ?? MINUTE
  const side = clock.aheadMs > 0 ? 'ahead of' : 'behind'
  const reference = subject.isLocal ? 'the network' : "this machine's"
  const difference = `${formatDuration(Math.round(offMs / unit) * unit)} ${side} ${reference}`
  return {
    kind: 'clock',
    severity: 'warning',
    release: null,
    text: `its clock is ${difference}, so it can miss a halt or its turn`,
    figure: { value: Math.round(clock.aheadMs / SECOND), unit: 'seconds' },
    remedies: [onNode(subject, 'to set the clock', { kind: 'set-clock' })]
  }
}

export function partsFault(subject: Subject): Finding | null {
  const { parts: all = [], disk } = subject.node.faults ?? {}
  const data = all.find(lacksData)
  if (data !== undefined) return missingData(subject, data)
  const probe = probeFault(all)
  if (probe !== undefined) return otherInstance(subject, probe)
  // A fault of the disk explains that of the cache, and is listed itself.
  const parts = all.filter(({ part }) => part !== 'cache' || disk === undefined)
  if (parts.length === 0) return null
  const retried = parts.some(({ part }) => !limitAdvice.has(part)) ? '; the node keeps trying' : ''
  const ports = onNode(subject, 'to see which program has the port', { kind: 'list-ports' })
  return {
    kind: 'parts',
    severity: 'warning',
    release: null,
    text: `${parts.map(describePart).join('; ')}${retried}`,
    figure: null,
    remedies: [
      ...(parts.some(({ code }) => code === 'EADDRINUSE') ? [ports] : []),
      onNode(subject, 'to find the cause', { kind: 'node-doctor' })
    ]
  }
}

/** Whether the node holds back its app for this fault. */
export function lacksData({ part }: PartFault): boolean {
  return part === 'persist' || part === 'state'
}

function missingData(subject: Subject, fault: PartFault): Finding {
  const [until, purpose] =
    fault.part === 'state'
      ? ['that is repaired', 'to see the cause and the remedy']
      : ['that disk is mounted', 'if the disk cannot be mounted, to see how to accept the loss']
  return {
    kind: 'parts',
    severity: 'critical',
    release: null,
    text: `${describePart(fault)}; the app starts only once ${until}`,
    figure: null,
    remedies: [onNode(subject, purpose, { kind: 'node-status' })]
  }
}

function otherInstance(subject: Subject, fault: PartFault): Finding {
  // The release chooses the name, so only a plain word may become part of a command.
  const { listener: name = '' } = fault
  const listener = /^[a-z0-9][a-z0-9.-]*$/.test(name) ? name : 'NAME'
  const purpose = "if both should run, name the app's own port: repeat setup or run with --listen"
  return {
    kind: 'parts',
    severity: 'warning',
    release: null,
    text: `${describePart(fault)}; it keeps the app running, but vouches for no release, and starts no workers if the handover is exclusive`,
    figure: null,
    remedies: [stopOtherCopy(subject), onNode(subject, purpose, { kind: 'node-listen', listener })]
  }
}

function stopOtherCopy(subject: Subject): Remedy {
  return onNode(subject, 'to stop the other copy, find its process', { kind: 'list-ports' })
}

/** An app that another instance keeps from its port fails, and that problem is listed first. */
export function withOtherCopyFirst(subject: Subject, problem: Problem): Problem {
  const isCause = probeFault(subject.node.faults?.parts) !== undefined
  if (!isCause || (problem.kind !== 'no-app' && problem.kind !== 'failed')) return problem
  return { ...problem, remedies: [stopOtherCopy(subject), ...problem.remedies] }
}

const limitAdvice = new Map([
  ['nofile', 'raise LimitNOFILE in its unit, or ulimit -n, and restart it'],
  ['memory', 'that needs a cgroup with the memory controller'],
  ['pids', 'that needs a cgroup, or [app] user']
])

export function describePart({ part, number, code }: PartFault): string {
  const advice = limitAdvice.get(part)
  if (advice !== undefined) {
    return code === 'UNSUPPORTED'
      ? `cannot apply limits.${part} to its app: ${part === 'nofile' ? 'that needs prlimit' : advice}`
      : `gives its app ${code} open files, not the ${number} of limits.${part}: ${advice}`
  }
  if (part === 'probe')
    return `cannot probe its app, because another instance of the program answers on port ${number}`
  if (part === 'tcp' || part === 'udp')
    return `cannot accept peers on ${part.toUpperCase()} port ${number} (${code})`
  if (part === 'persist') return 'lacks the disk of its folder persist/'
  if (part === 'state') return 'cannot use its folder state/live'
  if (part === 'cache') return `cannot open its cache, so it downloads no release (${code})`
  return part === 'mirror' ? `cannot use its mirror ${number} (${code})` : `${part} fails (${code})`
}
