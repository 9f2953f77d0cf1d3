/**
 * Texts that say why a node may not stop its app yet: it waits for other members of its cluster, or for the
 * operator's hook. The node and the publisher's list of problems share them.
 */

/** As in a status report, where a later version may have added causes and states. */
interface ReportedStopWait {
  readonly cause: string
  readonly members: readonly { readonly key: string; readonly state: string }[]
}

const namedMax = 3
const stateTexts = new Map([
  ['down', 'whose app is down'],
  ['stalled', 'whose progress metric has stopped rising'],
  ['silent', 'which does not answer'],
  ['outdated', 'whose Upswell is too old to answer'],
  ['restarting', 'whose app is restarting'],
  ['next', 'which goes first']
])

export const busyText = 'busy: a hook has asked to wait'

export function describePlannedSwitch({ state }: { readonly state: string }): string {
  if (state === 'started') return 'it has just made the planned switch'
  return state === 'due'
    ? 'the planned switch is due, and follows as soon as the other members allow it'
    : `${busyText} for a planned switch`
}

/** Follows a refusal of the guard. */
export function overrideText(command: 'rollback' | 'restart' | 'apply --now'): string {
  return `to stop the app anyway, at the risk of an outage, run on this server: ota-node ${command} --force`
}

/** Whether a node waits for its own hooks. The cause is `long-busy` after `hooks.timeout`. */
export function isBusy(wait: Pick<ReportedStopWait, 'cause'> | undefined): boolean {
  return wait?.cause === 'busy' || wait?.cause === 'long-busy'
}

/** Completes "waiting for". */
export function describeStopWait(
  { cause, members }: ReportedStopWait,
  nameOf: (key: string) => string
): string {
  if (cause === 'unknown-group') return 'a peer that knows the members of its group'
  if (members.length === 0) return 'the answers of the other members'
  const named = members
    .slice(0, namedMax)
    .map(({ key, state }) => `${nameOf(key)}, ${stateTexts.get(state) ?? state}`)
  const rest = members.length > namedMax ? [`${members.length - namedMax} more`] : []
  return [...named, ...rest].join(', and ')
}
