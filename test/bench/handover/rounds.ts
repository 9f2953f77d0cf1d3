/** Runs repeated handovers against a real launcher. */
import { readdirSync, readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { SlotName } from '../../../lib/core/cutover/state.ts'
import { LauncherRig, type OtaOverrides } from '../../support/host/launcher-rig.ts'
import { sendRequest, OpenLoop, type Sample } from './load.ts'

const releases = { a: '1'.repeat(52), b: '2'.repeat(52) } as const
const spares = 40
const restMs = 500

export interface Outcome {
  readonly samples: readonly Sample[]
  readonly rounds: number
}

/** Starts a launcher with two versions of a level 2 app installed and the first serving. */
export async function openRig(
  folder: string,
  app: string,
  change: OtaOverrides = {}
): Promise<LauncherRig> {
  const rig = await LauncherRig.open(folder)
  for (const slot of ['a', 'b'] as const) {
    const start = ['node', 'server.mjs', slot]
    const listen = [{ name: 'http', default: '127.0.0.1:0', spares }]
    await rig.install(releases[slot], app, { start, listen, ...change })
  }
  await rig.serve('a', releases.a)
  return rig
}

/** Runs consecutive handovers under load, fully draining each old version. */
export async function overlapped(
  rig: LauncherRig,
  count: number,
  perSecond: number
): Promise<Outcome> {
  const load = new OpenLoop(await rig.port(), perSecond)
  for (let round = 0; round < count; round++) {
    const [from, to] = slots(round)
    await rig.overlap(to, releases[to])
    await sleep(restMs)
    await end(rig, from)
  }
  return { samples: await load.stop(), rounds: count }
}

/** The baseline: load without handovers. */
export async function undisturbed(
  rig: LauncherRig,
  ms: number,
  perSecond: number
): Promise<Outcome> {
  const load = new OpenLoop(await rig.port(), perSecond)
  await sleep(ms)
  return { samples: await load.stop(), rounds: 0 }
}

/** Measures ms from killing the new version to the first response after the launcher rolls back. */
export async function measureRollbacks(
  rig: LauncherRig,
  count: number
): Promise<readonly number[]> {
  const times: number[] = []
  const port = await rig.port()
  const from = await serving(rig)
  const to = other(from)
  for (let round = 0; round < count; round++) {
    await rig.overlap(to, releases[to])
    await rig.perform({ tag: 'arm', on: to, to: from })
    const pid = await rig.pid(to)
    const begun = performance.now()
    process.kill(pid, 'SIGKILL')
    while ((await sendRequest(port)) !== null);
    times.push(performance.now() - begun)
    await rig.waitFor('exited', to)
    await end(rig, to)
  }
  return times
}

export interface Exclusive extends Outcome {
  /** `lockMs`: from released to the next lock. `pauseMs`: from the release request to takeover. */
  readonly lockMs: readonly number[]
  readonly pauseMs: readonly number[]
}

/** Hand-overs of an app that only one process may run, behind its socket or a holding proxy. */
export async function exclusive(
  rig: LauncherRig,
  { count, perSecond, hold }: { count: number; perSecond: number; hold: boolean }
): Promise<Exclusive> {
  const [lockMs, pauseMs]: [number[], number[]] = [[], []]
  const load = new OpenLoop(await rig.port(), perSecond)
  for (let round = 0; round < count; round++) {
    const [from, to] = slots(round)
    await rig.start(to, releases[to], 'wait')
    await rig.waitFor('healthy', to)
    if (hold) await rig.perform({ tag: 'route', slot: null })
    const begun = performance.now()
    await rig.perform({ tag: 'release', slot: from })
    await rig.waitFor('released', from)
    const releasedMs = Date.now()
    await rig.perform({ tag: 'takeover', slot: to })
    await rig.waitFor('primary', to)
    pauseMs.push(performance.now() - begun)
    await rig.perform({ tag: 'route', slot: to })
    const { slots: seen } = await rig.view()
    lockMs.push(lockedMs(seen[to]?.word?.status ?? '') - releasedMs)
    await sleep(restMs)
    await end(rig, from)
  }
  return { samples: await load.stop(), rounds: count, lockMs, pauseMs }
}

/** The ota.json overrides for the store app. */
export function storeChange(hold: boolean, peerPort: number): OtaOverrides {
  const env = { MODULES: resolve('node_modules'), PEER_PORT: String(peerPort) }
  return { env, ...(hold ? { handover: { proxy: 'hold' } } : {}) }
}

export function countResources(rig: LauncherRig): {
  readonly descriptors: number
  readonly children: number
} {
  const pid = rig.launcher.pid ?? 0
  const descriptors = readdirSync(`/proc/${pid}/fd`).length
  const tasks = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim()
  return { descriptors, children: tasks === '' ? 0 : tasks.split(' ').length }
}

async function serving(rig: LauncherRig): Promise<SlotName> {
  return (await rig.view()).slots.a?.word?.state === 'primary' ? 'a' : 'b'
}

async function end(rig: LauncherRig, slot: SlotName): Promise<void> {
  await rig.perform({ tag: 'end', slot, drain: true })
  await rig.waitFor('ended', slot)
}

function lockedMs(status: string): number {
  return Number(/lock (\d+)/.exec(status)?.[1] ?? Number.NaN)
}

function slots(round: number): [from: SlotName, to: SlotName] {
  return round % 2 === 0 ? ['a', 'b'] : ['b', 'a']
}

function other(slot: SlotName): SlotName {
  return slot === 'a' ? 'b' : 'a'
}
