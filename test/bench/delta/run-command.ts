/** Runs external programs for benchmarks. */
import { spawn } from 'node:child_process'

/** A non-zero exit, with an excerpt of stderr. */
export class CommandFailed extends Error {}

/** Runs a program and returns its stdout. Throws `CommandFailed`. */
export async function run(
  program: string,
  args: readonly string[],
  { cwd }: { readonly cwd?: string } = {}
): Promise<string> {
  const child = spawn(program, [...args], {
    stdio: ['ignore', 'pipe', 'pipe'],
    ...(cwd === undefined ? {} : { cwd })
  })
  let stdout = ''
  let stderr = ''
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    stdout += text
  })
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    stderr = (stderr + text).slice(-2_000)
  })
  const code = await new Promise<number | null>((resolve, reject) => {
    child.once('error', reject)
    child.once('close', resolve)
  })
  if (code === 0) return stdout
  const lines = stderr.trim().split('\n')
  const last = lines.find((line) => /error/i.test(line)) ?? lines.at(-1) ?? ''
  throw new CommandFailed(`${program} exited with ${code}: ${last}`)
}
