/** Chooses the format and destination of a node's events. */
import { join } from 'node:path'
import { fromText } from '../../core/base/bytes.ts'
import type { Log } from '../../core/base/ports.ts'
import type { OutputLog } from '../../host/launcher/output-log.ts'
import type { CommandContext } from '../shared/program.ts'
import { resolveHome } from './paths.ts'

/** Whether the unit asks for readable events and the app's output. */
export function logsToJournal({ terminal, out }: CommandContext): boolean {
  return terminal.env['OTA_NODE_LOG'] === 'journal' && !out.options.json && !out.options.verbose
}

/**
 * Logs to stderr: readable lines for a terminal or the journal, and JSON lines otherwise. With the
 * journal, the JSON lines go to `log/events.log`.
 */
export async function createLog(context: CommandContext): Promise<Log> {
  const { terminal, out } = context
  if (logsToJournal(context)) return await createJournalLog(context)
  if (terminal.stderr.isTTY === true && !out.options.json && !out.options.verbose) {
    const { terminalLog } = await import('./views/terminal-log.ts')
    return terminalLog(terminal.stderr, Date.now)
  }
  return (event, facts) => void terminal.stderr.write(jsonLine(event, facts))
}

async function createJournalLog(context: CommandContext): Promise<Log> {
  const { journalLog } = await import('./views/terminal-log.ts')
  const files = await import('../../host/launcher/output-log.ts')
  const readable = journalLog(context.terminal.stderr)
  const folder = join(resolveHome(context), 'log')
  // Opened at the first event, when the home has been created with its own permissions.
  let file: OutputLog | null = null
  return (event, facts) => {
    readable(event, facts)
    file ??= new files.OutputLog(folder, 'events')
    file.write(fromText(jsonLine(event, facts)))
  }
}

function jsonLine(event: string, facts: object = {}): string {
  return `${JSON.stringify({ ts: Date.now(), event, ...facts })}\n`
}
