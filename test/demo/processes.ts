/** Runs `ota-node` and `ota-publish` as child processes and tracks them for cleanup. */
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, openSync } from 'node:fs'
import { join } from 'node:path'
import { binPath } from '../support/paths.ts'
import { outputOf } from '../support/child-output.ts'

export interface DemoSigner {
  /** Holds this signer's keys and store. */
  readonly home: string
  readonly passphrase: string
}

/** The last line of a `--json` command. */
export interface Final {
  readonly ok: boolean
  readonly code: string | null
  readonly exit: number
  readonly message: string | null
  readonly data: Readonly<Record<string, unknown>>
}

const running = new Set<ChildProcess>()

/** Points the CLI at a signer's keys and store. */
export function environment({ home }: DemoSigner): NodeJS.ProcessEnv {
  return { XDG_CONFIG_HOME: join(home, 'config'), XDG_STATE_HOME: join(home, 'state') }
}

export interface Ended {
  readonly exit: number | null
  /** Null if no final line was printed. */
  readonly final: Final | null
  readonly stderr: string
}

/** Runs a command with `--json` and returns its result, even on failure. */
export async function run(
  program: 'ota-node' | 'ota-publish',
  args: readonly string[],
  options: { readonly cwd: string; readonly env?: NodeJS.ProcessEnv; readonly passphrase?: string }
): Promise<Ended> {
  const child = spawn(process.execPath, [binPath(program), ...args, '--json'], {
    env: { ...process.env, NO_COLOR: '1', ...options.env },
    cwd: options.cwd,
    stdio: ['ignore', 'pipe', 'pipe', 'pipe']
  })
  running.add(child)
  const { exit, stdout, stderr } = await outputOf(child, { passphrase: options.passphrase ?? '' })
  running.delete(child)
  return { exit, final: parseFinal(stdout.trim().split('\n').at(-1) ?? ''), stderr }
}

/** Runs `ota-publish` as a signer, passing the passphrase on descriptor 3. */
export async function tryPublish(signer: DemoSigner, args: readonly string[]): Promise<Ended> {
  const { home, passphrase } = signer
  return await run('ota-publish', [...args, '-y'], {
    cwd: home,
    env: environment(signer),
    passphrase
  })
}

/** Runs `ota-publish` as a signer and throws on failure. */
export type Publish = (signer: DemoSigner, args: readonly string[]) => Promise<Pick<Final, 'data'>>

/** As `tryPublish`, for a command that must succeed. */
export async function publish(signer: DemoSigner, args: readonly string[]): Promise<Final> {
  const { final, stderr } = await tryPublish(signer, args)
  if (final === null) throw new Error(`ota-publish ${args.join(' ')}: ${stderr || 'no final line'}`)
  if (!final.ok) {
    throw new Error(`ota-publish ${args.join(' ')}: ${final.code ?? ''} ${final.message ?? ''}`)
  }
  return final
}

function parseFinal(line: string): Final | null {
  if (!line.startsWith('{')) return null
  // Cast: the line was printed by our own CLI.
  const value = JSON.parse(line) as { tag: string; data?: Final['data'] } & Omit<Final, 'data'>
  return value.tag === 'final' ? { ...value, data: value.data ?? {} } : null
}

/** Starts a long-running program; its output goes to `logFile`. */
export function start(
  program: 'ota-node' | 'ota-publish',
  args: readonly string[],
  options: StartOptions
): ChildProcess {
  return startScript(binPath(program), args, options)
}

export interface StartOptions {
  readonly env?: NodeJS.ProcessEnv
  readonly logFile: string
  readonly cwd: string
}

/** Like `start`, for any script. */
export function startScript(
  script: string,
  args: readonly string[],
  options: StartOptions
): ChildProcess {
  // Through a pipe, the log could lag behind a status that this process has already read.
  const log = openSync(options.logFile, 'a')
  const child = spawn(process.execPath, [script, ...args], {
    cwd: options.cwd,
    env: { ...process.env, NO_COLOR: '1', ...options.env },
    stdio: ['ignore', log, log]
  })
  closeSync(log)
  running.add(child)
  child.once('close', () => running.delete(child))
  return child
}

/** Sends SIGTERM, then SIGKILL after `graceMs`. */
export async function stop(child: ChildProcess, graceMs: number): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return
  const exited = once(child, 'exit')
  child.kill('SIGTERM')
  const timer = setTimeout(() => child.kill('SIGKILL'), graceMs)
  await exited
  clearTimeout(timer)
}

/** Stops all tracked processes. */
export async function stopAll(): Promise<void> {
  await Promise.all([...running].map((child) => stop(child, 8_000)))
}

/** Kills all tracked processes synchronously, for use in exit handlers. */
export function killAll(): void {
  for (const child of running) child.kill('SIGKILL')
}
