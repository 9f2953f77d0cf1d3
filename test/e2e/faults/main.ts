/**
 * Boots installed nodes under the faults of a machine, alone and in pairs. The app must serve unless
 * its own files or port are affected. Once the faults end, the node must install the release that
 * it has missed, and leave the list of problems, without a restart.
 */
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { errorMessage } from '../../../lib/core/base/errors.ts'
import { SECOND } from '../../../lib/core/base/units.ts'
import { readFlags } from '../../support/flags.ts'
import { enterOwnNetwork } from '../../support/own-network.ts'
import { waitFor } from '../../support/wait.ts'
import { allFaults, duringTrial, duringWrite, type Fault } from './faults.ts'
import { Machine } from './machine.ts'
import { Team } from './team.ts'

const { values: flags } = readFlags({
  options: {
    /** Such as `run:full,home:read-only+clock:1970`. */
    only: { type: 'string' },
    /** A number, or `all`. */
    pairs: { type: 'string', default: '120' },
    seed: { type: 'string', default: '1' },
    shard: { type: 'string', default: '1/1' },
    machines: { type: 'string', default: '4' },
    keep: { type: 'boolean', default: false }
  }
})
const print = (line: string): void => void process.stdout.write(`${line}\n`)
const nameOf = (faults: readonly Fault[]): string => faults.map(({ name }) => name).join('+')

function chooseTrials(): (readonly Fault[])[] {
  const pairs = allFaults.flatMap((a, index) => allFaults.slice(index + 1).map((b) => [a, b]))
  const singles = allFaults.map((fault) => [fault])
  if (flags.only !== undefined) {
    return flags.only.split(',').map((text) => {
      const faults = allFaults.filter(({ name }) => text.split('+').includes(name))
      if (faults.length === text.split('+').length) return faults
      throw new Error(`no fault "${text}"; there are: ${nameOf(allFaults).replaceAll('+', ' ')}`)
    })
  }
  const rank = (pair: readonly Fault[]): string =>
    createHash('sha256')
      .update(`${flags.seed} ${nameOf(pair)}`)
      .digest('hex')
  const shuffled = pairs.toSorted((a, b) => rank(a).localeCompare(rank(b)))
  const all = [
    ...singles,
    ...shuffled.slice(0, flags.pairs === 'all' ? Infinity : Number(flags.pairs))
  ]
  const [shard = 1, shards = 1] = flags.shard.split('/').map(Number)
  return all.filter((_, index) => index % shards === shard - 1)
}

async function expect(
  machine: Machine,
  what: string,
  seconds: number,
  condition: () => boolean | Promise<boolean>
): Promise<void> {
  const holds = async (): Promise<boolean> => {
    if (!machine.isOn) throw new Error(`the node has ended, while waiting for ${what}`)
    return await condition()
  }
  await waitFor(what, holds, { timeoutMs: seconds * SECOND, everyMs: 250 })
}

async function install(machine: Machine, version: string, isOnTrial = false): Promise<void> {
  const isInstalled = async (): Promise<boolean> =>
    (await machine.serves()) === version && (isOnTrial || machine.isCommitted)
  await expect(machine, `the install of ${version}`, 180, isInstalled)
}

/** Starts from a running machine, and leaves it off. Returns the version that it has installed. */
async function tryFaults(team: Team, machine: Machine, faults: readonly Fault[]): Promise<string> {
  if (faults.includes(duringTrial))
    await install(machine, await team.release(machine.channel), true)
  const installed = await machine.serves()
  await machine.cutPower()
  const endings = []
  let missed: string
  try {
    try {
      for (const fault of faults) endings.unshift(await fault.begin(machine))
      machine.boot()
      if (!faults.some(({ affectsApp }) => affectsApp))
        await expect(machine, 'the app', 45, async () => (await machine.serves()) === installed)
      const lasting = faults.filter((fault) => fault !== duringWrite)
      const { listedAs } = lasting.length === 1 ? lasting[0]! : {}
      if (listedAs !== undefined) {
        const isListed = async () => (await team.problemsOf(machine.name)).includes(listedAs)
        await expect(machine, `the problem "${listedAs}"`, 60, isListed)
      }
      const hasStarted = () => /"(ready|error|home-not-writable)"|error:/.test(machine.log)
      await expect(machine, 'the daemon to start or fail', 60, hasStarted)
      missed = await team.release(machine.channel)
    } finally {
      for (const ending of endings) await ending.end?.()
    }
    await install(machine, missed).catch((error: unknown) => {
      throw new Error(`${errorMessage(error)}\n${machine.why()}`)
    })
    const isUnlisted = async () => (await team.problemsOf(machine.name)).length === 0
    await expect(machine, 'an empty list of problems', 90, isUnlisted)
    return missed
  } finally {
    await machine.cutPower()
    for (const ending of endings) ending.cleanUp?.()
  }
}

async function main(): Promise<number> {
  const trials = chooseTrials()
  const root = mkdtempSync(join(tmpdir(), 'upswell-faults-'))
  // The machines must see the mounts that end a fault.
  execFileSync('sh', ['-ec', 'mount --bind "$1" "$1"; mount --make-shared "$1"', 'sh', root])
  const team = new Team(root)
  const counts = { machines: 0, passed: 0, failed: 0 }
  const work = async (channel: string): Promise<void> => {
    let machine: Machine | null = null
    let version = await team.release(channel)
    for (let faults = trials.shift(); faults !== undefined; faults = trials.shift()) {
      const startMs = performance.now()
      machine ??= new Machine(root, counts.machines++, channel)
      try {
        machine.boot()
        await install(machine, version)
        version = await tryFaults(team, machine, faults)
        counts.passed++
        print(`ok   ${nameOf(faults)} (${Math.round((performance.now() - startMs) / SECOND)} s)`)
      } catch (error) {
        counts.failed++
        print(`FAIL ${nameOf(faults)}: ${errorMessage(error)}; see ${machine.folder}/node.log`)
        await machine.cutPower()
        machine = null
        version = await team.release(channel)
      }
    }
  }
  try {
    await team.open()
    const length = Math.min(Number(flags.machines), trials.length)
    await Promise.all(Array.from({ length }, (_, index) => work(`channel-${index}`)))
  } finally {
    team.close()
    execFileSync('umount', ['-l', root])
  }
  if (counts.failed === 0 && !flags.keep) rmSync(root, { recursive: true })
  print(`${counts.passed} passed, ${counts.failed} failed`)
  return counts.failed === 0 ? 0 : 1
}

if (enterOwnNetwork(['ip', 'mount', 'bash'])) process.exitCode = await main()
else {
  process.stderr.write('error: this test needs root, util-linux and iproute2\n')
  process.exitCode = 2
}
