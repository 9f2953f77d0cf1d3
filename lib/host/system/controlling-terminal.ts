import { openSync } from 'node:fs'
import { ReadStream } from 'node:tty'

/** The keyboard of a command whose standard input is a pipe. Null if there is none. */
export function openControllingTerminal(): ReadStream | null {
  try {
    return new ReadStream(openSync('/dev/tty', 'r'))
  } catch {
    return null
  }
}
