/**
 * Starts the app and its probes without privileges in a shadow, a test start of a new version in a sandbox
 * (the jail). The observer is the process in the jail that calls this and watches the app.
 */
import { accessSync, constants } from 'node:fs'
import { resolve } from 'node:path'
import { startProcess, type Started, type StartOptions } from '../../launcher/process/start.ts'
import { runBounded, type CommandResult, type RunBounds } from '../../system/run-bounded.ts'
import type { ShadowJob } from './messages.ts'
import { behindWrappers, type Command } from '../../sandbox/privileges/app-user.ts'
import { unlessUnreadable } from '../../system/files.ts'
import { readLimit } from '../../system/proc.ts'

export interface AppIsolation {
  /** The program's name if it is missing, as an operator's command may be; otherwise null. */
  readonly missingProgram: () => string | null
  readonly start: (options: Omit<StartOptions, 'confine'>) => Started
  /** Runs a command beside the app. */
  readonly run: (argv: readonly string[], bounds: RunBounds) => Promise<CommandResult>
  /** Whether a process in the observer's `/proc` belongs to the app. */
  readonly isApp: (pid: number) => boolean
}

/** For an app that shares the observer's jail. */
export function processIsolation({ argv, cwd, env, limits }: ShadowJob): AppIsolation {
  return {
    missingProgram() {
      const [program = ''] = argv
      const folders = program.includes('/') ? [cwd] : (env['PATH'] ?? '').split(':')
      return folders.some((folder) => isProgram(resolve(folder, program))) ? null : program
    },
    start: (options) =>
      startProcess({
        ...options,
        confine: (command, context) => confine({ argv: command, env: context.env }, limits)
      }),
    async run(command, bounds) {
      const confined = confine({ argv: command, env: bounds.env }, limits)
      return await runBounded(confined.argv, { ...bounds, env: confined.env })
    },
    isApp: (pid) => pid !== 1 && pid !== process.pid
  }
}

/** Drops this process's capabilities, so that the app cannot use or inspect them. */
function confine({ argv, env }: Command, { nofile }: ShadowJob['limits']): Command {
  const hard = readLimit('self', 'open files')?.hard ?? Infinity
  const files = nofile === null ? [] : [`--nofile=${Math.min(nofile, hard)}`]
  const limits = ['prlimit', '--core=0', ...files]
  const drop =
    process.getuid?.() === 0
      ? ['unshare', '--user', '--map-user=65534', '--map-group=65534', 'setpriv']
      : ['setpriv', '--inh-caps=-all', '--ambient-caps=-all']
  return behindWrappers([...drop, '--no-new-privs'], { argv: [...limits, ...argv], env })
}

function isProgram(path: string): boolean {
  return unlessUnreadable(() => accessSync(path, constants.X_OK)) !== null
}
