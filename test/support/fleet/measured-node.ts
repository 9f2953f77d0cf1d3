/** A single real node under load, for tests of the canary analysis. */
import type { TestContext } from 'brittle'
import { cp } from 'node:fs/promises'
import { Agent, get } from 'node:http'
import { join } from 'node:path'
import { assert } from '../../../lib/core/base/assert.ts'
import { repoRoot } from '../paths.ts'
import {
  createTestFleet,
  installFirst,
  loggedEvents,
  plan,
  seed,
  until,
  writeAppRelease
} from './test-fleet.ts'

interface Behaviour {
  readonly errorShare?: number
  readonly delayMs?: number
  /** Replaces sections of `ota.json`. */
  readonly ota?: object
}

/** Wide enough for the delays of a loaded test machine. */
const latency = { margin: '250ms' }

/** Installs 1.0.0 and sends it requests until it has a baseline. */
export async function startMeasuredNode(
  t: TestContext,
  {
    databasePort = 0,
    warm = 1,
    drainMax = 30,
    keepAlive = false,
    /** While this is false, the requests are of a kind that `errorShare` does not apply to. */
    mayFail = (): boolean => true,
    firstOta = {},
    planFields = {}
  } = {}
) {
  const testbed = await createTestFleet(t, 1)
  const { ceremony, fleet } = testbed
  const [member] = fleet.members
  assert(member !== undefined, 'the fleet has one node')
  const write = async (label: string, behaviour: Behaviour, warmS = warm) => {
    const { errorShare = 0, delayMs = 0, ota } = behaviour
    const args = [label, errorShare, delayMs, databasePort].map(String)
    const start = ['node', 'server.cjs', '${PORT}', ...args]
    const handover = { class: 'overlap', proxy: 'bytes', warm: warmS, observe: 1, drainMax }
    const shipped = await writeAppRelease(testbed, label, { start, handover, ...ota })
    await cp(join(repoRoot, 'fixtures', 'apps', 'measured'), shipped.folder, { recursive: true })
    return shipped
  }
  await installFirst(testbed, await write('1.0.0', { ota: firstOta }, 1))
  /** The version that sent each response. */
  const answers: string[] = []
  const agent = new Agent({ keepAlive })
  const timer = setInterval(() => {
    const headers = mayFail() ? {} : { 'x-healthy': 'yes' }
    get({ host: '127.0.0.1', port: member.port, agent, headers }, (response) => {
      response.on('data', (label) => answers.push(String(label)))
    }).on('error', () => answers.push('lost'))
  }, 60)
  t.teardown(() => {
    clearInterval(timer)
    agent.destroy()
  })
  const waitFor = async (description: string, reached: () => boolean | Promise<boolean>) =>
    await until(fleet, description, reached, 180_000)
  await waitFor('a baseline', () => answers.length >= 80)
  return {
    member,
    answers,
    waitFor,
    /** Publishes 2.0.0 with the given `analysis` section and returns its id. */
    release: async (
      behaviour: Behaviour,
      analysis: object = {},
      kind: 'code' | 'stateful' = 'code'
    ): Promise<string> => {
      const options = {
        plan: { ...plan, ...planFields, analysis: { latency, ...analysis } },
        seeds: 0,
        kind
      }
      const release = await ceremony.release(await write('2.0.0', behaviour), options)
      seed(testbed)
      return release
    },
    states: async () => (await loggedEvents(member, 'analysis')).map(({ state }) => state).join(' ')
  }
}
