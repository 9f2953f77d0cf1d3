import type { ChildProcess } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { makeTree } from '../../support/host/launcher-rig.ts'
import { Ceremony } from '../ceremony.ts'
import { Fleet, type Member } from '../fleet.ts'
import { environment, start, stop, tryPublish } from '../processes.ts'
import type { Shipped } from '../releases.ts'
import type { DemoReporter } from '../reporter.ts'
import { waitFor } from '../../support/wait.ts'

const era = 'mesh-2'
/**
 * The `small` plan with minutes shortened to seconds. `settle` exceeds the time a report needs to
 * reach the last node: one second to be announced and two for a retry.
 */
const plan = {
  policy: 1,
  plan: 'small',
  prefetch: '1s',
  shadow: { policy: 'off' },
  gate: { checkpoints: ['1s', '3s', '6s', '30s', '60s'], settle: '3s', windowsOpen: '1s' },
  deadlines: { download: '60s', migrate: '10s', start: '20s', shadow: '10s' },
  undoSpread: '2s'
}

const timeoutMs = 120_000
const blockMs = 200
/** Two of five follow a channel that has no release with the era yet. */
const nodes = 5
const lateFrom = 3

/** The chain app's HTTP response. */
interface AppResponse {
  readonly version: string
  readonly rules: string
  readonly switches: readonly { readonly height: number; readonly ms: number }[]
}

export interface EraOutcome {
  readonly ok: boolean
  readonly nodes: number
  /** Nodes that warned that their release lacks the era. */
  readonly warned: number
  /** Percentage of the fleet supporting the era, before and after the upgrade. */
  readonly shareBefore: number
  readonly shareAfter: number
  /** The error from `era date` while support was too low. */
  readonly refused: string
  readonly switched: number
  readonly height: number
  /** Distinct heights at which apps switched; exactly one is expected. */
  readonly heights: readonly number[]
  /** Time to the last switch from the due time (`lateMs`) and from the first (`spreadMs`). */
  readonly lateMs: number
  readonly spreadMs: number
}

/** One era from its announcement to the block at which five nodes switch. */
export class EraScenario {
  readonly #root: string
  readonly #bootstrap: string
  readonly #reporter: DemoReporter
  readonly #genesisMs = Date.now()
  /** Duration of the earlier publish commands, used to choose a reachable date. */
  #tookMs = 0
  fleet: Fleet | null = null

  constructor(root: string, bootstrap: string, reporter: DemoReporter) {
    this.#root = root
    this.#bootstrap = bootstrap
    this.#reporter = reporter
  }

  async run(): Promise<EraOutcome> {
    const [old, supporting] = [
      await this.#writeRelease('1.0.0', []),
      await this.#writeRelease('1.1.0', [era])
    ]
    this.#report('creating a network: three nodes run 1.1.0, two run 1.0.0 without era support')
    const ceremony = await Ceremony.create(this.#root, this.#bootstrap)
    await ceremony.invite(nodes)
    await ceremony.release(old, { plan, seeds: 0 })
    await ceremony.release(supporting, { plan, seeds: 0, channel: 'early' })
    const fleet = await this.#launch(ceremony, (on) => on('1.0.0') === 2 && on('1.1.0') === 3)

    const announce = ['era', 'announce', era, '--censuses', '1']
    await this.#timed(async () => await ceremony.decide('announce', announce))
    await this.#until('warnings', () => {
      const heard = fleet.members.every(({ status }) => eraOf(status)?.voices === nodes)
      return heard && fleet.members.filter(lacksSupport).length === nodes - lateFrom
    })
    // A node's census entry from before the announcement counts until its next one arrives.
    await this.#until('the first share', () => shareOf(fleet) >= (100 * lateFrom) / nodes)
    const warned = await this.#warnings()
    const shareBefore = shareOf(fleet)
    this.#report(`era ${era} is announced: ${warned} nodes warn, ${shareBefore} % support it`)

    const refused = await this.#timed(async () => await this.#refusal(ceremony))
    this.#report(`scheduling refused: ${refused}`)
    await ceremony.release(supporting, { plan, seeds: 1 })
    await this.#until('upgrade of the two', () => fleet.countRunning('1.1.0') === nodes)
    await this.#until('a share of all', () => shareOf(fleet) === 100)
    const shareAfter = shareOf(fleet)
    this.#report(`remaining nodes upgraded: ${shareAfter} % support the era`)

    const height = await this.#date(ceremony, fleet)
    this.#report(`scheduled for block ${height}, ${this.#leftS(height)} s from now`)
    await this.#until('the switch', () =>
      fleet.members.every(({ status }) => eraOf(status)?.phase === 'active')
    )
    return await this.#evaluate({ height, warned, shareBefore, shareAfter, refused })
  }

  async #timed<T>(work: () => Promise<T>): Promise<T> {
    const begun = performance.now()
    const done = await work()
    this.#tookMs += performance.now() - begun
    return done
  }

  async #writeRelease(version: string, eras: readonly string[]): Promise<Shipped> {
    const folder = join(this.#root, `chain-${version}`)
    await makeTree(folder, 'chain', { version, start: ['node', 'server.mjs', version], eras })
    return { label: version, folder }
  }

  /** The publisher seeds until every node has its first install. */
  async #launch(
    ceremony: Ceremony,
    isDone: (on: (label: string) => number) => boolean
  ): Promise<Fleet> {
    const { home } = ceremony.publisher
    const seed = ['seed', '--bootstrap', this.#bootstrap, '--host', '127.0.0.1']
    const env = environment(ceremony.publisher)
    const options = { cwd: home, logFile: join(home, 'seed.log'), env }
    const seeder: ChildProcess = start('ota-publish', seed, options)
    const fleet = await Fleet.launch({
      root: this.#root,
      nodes,
      inviteFile: ceremony.inviteFile,
      bootstrap: this.#bootstrap,
      more: (index) => ({
        top: `channel = "${index < lateFrom ? 'early' : 'stable'}"`,
        app: `env = { GENESIS = "${this.#genesisMs}", BLOCK_MS = "${blockMs}" }`
      })
    })
    this.fleet = fleet
    await this.#until('first installs', () => isDone((label) => fleet.countRunning(label)))
    await stop(seeder, 8_000)
    return fleet
  }

  /** Counts the nodes that logged the warning. */
  async #warnings(): Promise<number> {
    const logs = (this.fleet?.members ?? []).map(
      async ({ home }) => await readFile(join(home, 'node.log'), 'utf8')
    )
    const texts = await Promise.all(logs)
    return texts.filter((text) => text.includes('"event":"era-unsupported"')).length
  }

  async #refusal(ceremony: Ceremony): Promise<string> {
    const args = ['era', 'date', era, '--at-counter', 'height:1000000']
    const ended = await tryPublish(ceremony.publisher, [...args, ...ceremony.network])
    const { code, message } = ended.final ?? { code: null, message: ended.stderr }
    if (ended.exit === 40 && code === 'ERA_SHARE_LOW') return message ?? ''
    throw new Error(`a date for 60 % was not refused: exit ${ended.exit} ${message ?? ''}`)
  }

  /** Schedules the era far enough ahead for this machine to sign and propagate it. */
  async #date(ceremony: Ceremony, fleet: Fleet): Promise<number> {
    const height = this.#heightAt(Date.now() + 5_000 + 1.5 * this.#tookMs)
    const args = ['era', 'date', era, '--at-counter', `height:${height}`]
    await ceremony.decide('date', [...args, ...ceremony.network])
    await this.#until('the date on every node', () =>
      fleet.members.every(({ status }) => eraOf(status)?.phase !== 'announced')
    )
    if (this.#leftS(height) > 0) return height
    throw new Error('this machine is too slow: the era was due before all nodes knew its date')
  }

  async #evaluate(
    result: Pick<EraOutcome, 'height' | 'warned' | 'shareBefore' | 'shareAfter' | 'refused'>
  ): Promise<EraOutcome> {
    const { members = [] } = this.fleet ?? {}
    const answers = await Promise.all(members.map(queryApp))
    const switches = answers.flatMap(({ rules, switches: own }) => (rules === era ? own : []))
    const times = switches.map(({ ms }) => ms)
    const dueMs = this.#genesisMs + result.height * blockMs
    const lateMs = Math.max(...times) - dueMs
    const spreadMs = Math.max(...times) - Math.min(...times)
    const heights = [...new Set(switches.map((change) => change.height))]
    const isOne = heights.length === 1 && heights[0] === result.height
    const ok = switches.length === nodes && lateMs <= 2_000 && spreadMs <= 2_000 && isOne
    const counts = { nodes, switched: switches.length, heights }
    return { ok, ...result, ...counts, lateMs, spreadMs }
  }

  async #until(phase: string, reached: () => boolean): Promise<void> {
    const poll = async (): Promise<boolean> => {
      await this.fleet?.refresh()
      if (this.fleet !== null) this.#reporter.fleet(this.fleet, null, { phase })
      return reached()
    }
    await waitFor(phase, poll, { timeoutMs, everyMs: 300 })
  }

  #heightAt(ms: number): number {
    return Math.ceil((ms - this.#genesisMs) / blockMs)
  }

  #leftS(height: number): number {
    return Math.round((this.#genesisMs + height * blockMs - Date.now()) / 1_000)
  }

  #report(text: string): void {
    this.#reporter.step(text, { phase: 'era' })
  }
}

function lacksSupport({ status }: Member): boolean {
  return eraOf(status)?.supported === false
}

function eraOf(status: Member['status']) {
  return status?.eras.find(({ name }) => name === era)
}

/** The support percentage reported by the first node. */
function shareOf(fleet: Fleet): number {
  return (eraOf(fleet.members[0]?.status ?? null)?.sharePpm ?? 0) / 10_000
}

async function queryApp({ port }: Member): Promise<AppResponse> {
  const response = await fetch(`http://127.0.0.1:${port}/`)
  // Cast: the response comes from fixtures/apps/chain.
  return (await response.json()) as AppResponse
}

/** Rows of the summary table. */
export function eraRows(
  result: EraOutcome,
  seconds: number
): readonly (readonly [string, string])[] {
  return [
    ['nodes', `${result.nodes}, two of them first without the era`],
    ['warned', `${result.warned} nodes, from the announcement on`],
    ['share', `${result.shareBefore} % at first, ${result.shareAfter} % after the upgrade`],
    ['refused', result.refused],
    ['switched', `${result.switched} of ${result.nodes}, at block ${result.heights.join(', ')}`],
    ['on time', `the last ${result.lateMs} ms after block ${result.height} was due`],
    ['together', `${result.spreadMs} ms between the first and the last`],
    ['result', `${result.ok ? 'passed' : 'FAILED'} in ${seconds} s`]
  ]
}
