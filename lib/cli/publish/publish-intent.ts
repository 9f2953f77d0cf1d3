/** Tells from the flags and the terminal whether a command publishes, or only writes a request. */
import type { SyncNeed } from '../../publisher/network/sync-need.ts'
import type { CommandContext } from '../shared/program.ts'
import type { SyncRequest } from './sync-request.ts'

/** With one of these, a command signs even if it has no terminal, or has `-o`. */
const publishingFlags = ['passphrase-fd', 'sign-with', 'key', 'alone', 'seeds', 'ask']

export function isAskedToPublish({ flags }: CommandContext): boolean {
  return publishingFlags.some((name) => flags.isGiven(name))
}

/** Whether the command may find a person who wants it to publish. */
export function hasTerminal({ terminal, out, flags }: CommandContext): boolean {
  return terminal.stdin.isTTY === true && !out.options.json && !flags.has('output')
}

/** The sync that comes before a draft for `decide`. */
export function syncBeforeDecision(
  context: CommandContext,
  subject: SyncNeed['subject']
): SyncRequest {
  const isOnline = !context.dryRun && isAskedToPublish(context)
  return { subject, isOnline, isPatient: hasTerminal(context) }
}
