/** Reads the command of a data release that makes an existing service load the files. */
import { shellQuote } from '../../base/format-text.ts'
import { readStart } from './commands.ts'
import type { Field } from './field.ts'
import type { Activate, Argv } from './types.ts'

export function readActivate(field: Field): Activate {
  const get = field.object('run', 'timeout', 'privileged')
  return {
    run: readStart(get('run'), { ports: [], isImage: false }),
    timeoutMs: get('timeout').or(120_000, (value) => value.seconds(1, 3_600)),
    privileged: get('privileged').or(true, (value) => value.bool())
  }
}

/** The text by which an operator allows a command. Different commands never share one. */
export function activateText(run: Argv): string {
  return run.map((word) => (/^[^\s"]+$/.test(word) ? word : JSON.stringify(word))).join(' ')
}

/** The flag of `ota-node` that allows a command, quoted for a shell. */
export function allowActivateFlag(text: string): string {
  return `--allow-activate ${shellQuote(text, 'linux')}`
}
