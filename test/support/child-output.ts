import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { noop } from '../../lib/core/base/noop.ts'

export interface ChildOutput {
  readonly exit: number | null
  readonly stdout: string
  readonly stderr: string
}

/** Waits for a program to end. `passphrase` goes to a pipe on its descriptor 3. */
export async function outputOf(
  child: ChildProcess,
  { passphrase = '', signal }: { readonly passphrase?: string; readonly signal?: AbortSignal }
): Promise<ChildOutput> {
  const secret = child.stdio[3]
  // A command that needs no key closes the pipe unread.
  if (secret && 'end' in secret) secret.on('error', noop).end(passphrase)
  let [stdout, stderr] = ['', '']
  child.stdout?.on('data', (part) => (stdout += String(part)))
  child.stderr?.on('data', (part) => (stderr += String(part)))
  const [exit] = (await once(child, 'close', { signal })) as [number | null]
  return { exit, stdout, stderr }
}
