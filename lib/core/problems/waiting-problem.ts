/** A node that keeps its app running, because a stop would leave too few members of its group available. */
import { SECOND } from '../base/units.ts'
import { describeStopWait, isBusy } from '../cutover/guard/wait-text.ts'
import { roughly } from './fault-text.ts'
import { onNode, type Subject } from './remedies.ts'
import { remedy, type Remedy } from './remedy.ts'
import type { Problem } from './types.ts'
import { leavesMajority } from '../cutover/guard/majority.ts'

export function stopWait(subject: Subject): Omit<Problem, 'channel' | 'node'> | null {
  const { waiting, plannedSwitch, app } = subject.node.faults ?? {}
  if (waiting === undefined || waiting.cause === 'busy') return null
  // At a block height every member's app stops, and they wait a minute for each other.
  if (plannedSwitch && (isBusy(waiting) || (plannedSwitch.state === 'due' && app))) return null
  const figure = { value: Math.round(waiting.forMs / SECOND), unit: 'seconds' } as const
  const common = { kind: 'waiting', severity: 'warning', release: null, figure } as const
  if (waiting.cause === 'long-busy') {
    const text = `has been busy for ${roughly(waiting.forMs)}: its hooks.idle or hooks.before does not let the app stop`
    const purpose = 'end the work or repair the hook; to find it'
    return { ...common, text, remedies: [onNode(subject, purpose, { kind: 'node-config-show' })] }
  }
  const awaited = describeStopWait(waiting, (key) => memberName(subject, key))
  return {
    ...common,
    text: `may not stop its app, and has waited ${roughly(waiting.forMs)} for ${awaited}`,
    remedies: memberRemedies(subject, waiting.members) ?? [
      onNode(subject, 'to see why it has no peer', { kind: 'node-doctor' })
    ]
  }
}

export function memberName({ channel }: Subject, key: string): string {
  const name = channel.names?.get(key)
  return name && name !== key ? `${name} (${key})` : key
}

/** What helps with the first of these members, or null if there is none. */
export function memberRemedies(
  subject: Subject,
  members: readonly { readonly key: string; readonly state: string }[]
): readonly Remedy[] | null {
  // A key is part of a command, so a node must not be able to put anything else there.
  const member = members.find(({ key }) => /^[a-z\d]{8}$/.test(key))
  return member === undefined ? null : remediesFor(subject, member)
}

function remediesFor(
  { node: { group, withholdsFailures } }: Subject,
  { key, state }: { key: string; state: string }
): readonly Remedy[] {
  if (state === 'outdated') {
    const purpose = `run the current ota-node on ${key}; to check, on that server`
    return [remedy(purpose, { kind: 'node-version' })]
  }
  const repair =
    state === 'silent'
      ? remedy(`start or reconnect ${key}; to check, on that server`, { kind: 'node-doctor' })
      : withholdsFailures === true
        ? remedy(`repair ${key}; to see its failure, on that server`, { kind: 'node-why' })
        : remedy(`repair ${key}; to see its failure`, { kind: 'why', node: key })
  if (state !== 'silent' && state !== 'down')
    return [remedy(`to see what ${key} is doing`, { kind: 'nodes' })]
  const purpose =
    group === undefined || leavesMajority({ ...group, members: group.members - 1 })
      ? 'if it is gone for good'
      : 'if it is gone for good, add a replacement first, or the next stop leaves no majority; then'
  return [repair, remedy(purpose, { kind: 'revoke', node: key })]
}
