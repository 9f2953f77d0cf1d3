/** Names of a release's processes, and how its log tells them apart. The launcher loads this file. */

/** Stands for the process of `start`, wherever processes are named. */
export const mainProcess = 'web'
/** Stands for the `release` command in `stop-run`. */
export const releaseCommandName = 'release-command'
export const processNamePattern = /^[a-z0-9][a-z0-9_-]{0,31}$/

const prefixPattern = /^([a-z0-9][a-z0-9_-]{0,31})\.\d{1,2} \| /
export const prefixBytesMax = 38

/** Starts each line that a worker or scheduled job prints. Instances are numbered from 1. */
export function logPrefix(name: string, instance: number): string {
  return `${name}.${instance} | `
}

/** Empty for a line of the main process. */
export function prefixOfLine(line: string): string {
  return prefixPattern.exec(line)?.[0] ?? ''
}

/** The name of the process that printed a line of the app's log. */
export function processOfLine(line: string): string {
  return prefixPattern.exec(line)?.[1] ?? mainProcess
}

/** Why `stop-run` has nothing to do. */
export function describeNoRun(name: string): string {
  return name === releaseCommandName
    ? 'no release command is running'
    : `no scheduled run of "${name}" is in progress`
}
