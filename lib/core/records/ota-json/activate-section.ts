/** Declares the command of a data release that makes an existing service load the files. */
import { shellQuote } from '../../base/shell.ts'
import { boolean, portlessCommand, seconds, section } from './shape.ts'

export const activate = section('activate', {
  run: portlessCommand, // What to run.
  timeout: seconds(1, 3_600).default(120), // Time limit.
  // Whether the command needs the node's privileges. If false, the command runs as the app's user.
  privileged: boolean.default(true)
})

/** The text by which an operator allows a command. Different commands never share one. */
export function activateText(run: readonly string[]): string {
  return run.map((word) => (/^[^\s"]+$/.test(word) ? word : JSON.stringify(word))).join(' ')
}

/** The flag of `ota-node` that allows a command, quoted for a shell. */
export function allowActivateFlag(text: string): string {
  return `--allow-activate ${shellQuote(text, 'linux')}`
}
