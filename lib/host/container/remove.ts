/** Removes containers, without the help of their runtime. */
import * as fs from 'node:fs/promises'
import { basename, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { oomCause, removeCgroup } from '../sandbox/privileges/cgroup.ts'
import { tryLockFile } from '../system/file-lock.ts'
import { runningSince } from '../system/proc.ts'
import { signalEach } from '../system/process-tag.ts'
import { bundleFolder, callerOf, containerId, runtimeFolder, writableFolder } from './job.ts'
import type { ContainerName } from './job.ts'
import { removeDeep, rescueFiles } from './rescue.ts'
import { readState, type ContainerState } from './runtime.ts'
import { unlessGone } from '../system/files.ts'

const pollMs = 10
const slowPollMs = 1_000

/** Held by a container's starter for as long as it runs. */
export function lockPath(container: ContainerName): string {
  return `${bundleFolder(container)}.lock`
}

/** Kills a container whose starter has exited, rescues its files, and removes its cgroup and layer. */
export async function removeContainer(container: ContainerName): Promise<void> {
  await fs.mkdir(runtimeFolder(container.home), { recursive: true, mode: 0o700 })
  using lock = tryLockFile(lockPath(container))
  if (lock === null) return
  await removeLocked(container)
  // A container named `exec-PID` is started only by that process. If that is this one, or has exited, nobody
  // else will take the lock, so its file can be removed.
  const caller = callerOf(container)
  if (caller === process.pid || (caller !== null && runningSince(caller) === null)) {
    await fs.rm(lockPath(container), { force: true })
  }
}

/**
 * Removes all of a home's containers that have no starter, such as those left by a crash. Those named
 * in `strays` are killed even if they have one.
 */
export async function removeAbandoned(home: string, strays: readonly string[] = []): Promise<void> {
  if (process.getuid?.() !== 0) return
  for (const name of strays) await kill(await readState({ home, name }))
  const names = [...(await list(writableFolder(home))), ...(await list(runtimeFolder(home)))]
  const containers = new Set(names.map((name) => name.replace(/\.lock$/, '')))
  for (const name of containers) {
    const container = { home, name }
    if (names.includes(name) || callerOf(container) !== null) await removeContainer(container)
  }
}

/** For the holder of the container's lock. */
export async function removeLocked(container: ContainerName): Promise<void> {
  const state = await readState(container)
  await kill(state)
  for (const folder of cgroupsOf(container, state)) await removeCgroup(folder)
  await rescueFiles(container)
  await removeDeep(join(writableFolder(container.home), container.name))
  await fs.rm(bundleFolder(container), { recursive: true, force: true })
}

/** Waits for the container's last process, which may be writing to a volume. */
async function kill(state: ContainerState | null): Promise<void> {
  if (state === null) return
  const { pid, start } = state
  const isAlive = (): boolean => runningSince(pid) === start
  // The first process of a PID namespace exits only after all the others.
  if (isAlive()) signalEach([pid], 'SIGKILL')
  for (let polls = 0; isAlive(); polls++) await sleep(polls < 500 ? pollMs : slowPollMs)
}

/** `oomCause` for a container; null if that cannot be read. */
export async function containerOomCause(container: ContainerName): ReturnType<typeof oomCause> {
  const state = await readState(container).catch(() => null)
  if (state === null) return null
  const causes = await Promise.all(cgroupsOf(container, state).map(oomCause))
  return causes.find((cause) => cause !== null) ?? null
}

function cgroupsOf(container: ContainerName, state: ContainerState | null): readonly string[] {
  const id = containerId(container)
  return (state?.cgroups ?? []).filter((path) => basename(path) === id)
}

async function list(folder: string): Promise<readonly string[]> {
  return (await unlessGone(fs.readdir(folder))) ?? []
}
