/**
 * Measures the CPU time of the commands and of the library's calls, each beside its floor.
 *
 *   npm run bench -- commands [-- usual large] [--bin DIR]
 *
 * `--bin` measures another build. Needs Linux, zstd and micromamba.
 */
import { appendFileSync } from 'node:fs'
import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { errorMessage } from '../../lib/core/base/errors.ts'
import { realDisk } from '../../lib/host/system/disk.ts'
import { readFlags } from '../support/flags.ts'
import { addStatements } from './age/history.ts'
import * as steps from './commands/steps.ts'
import { downloadPair } from './delta/download.ts'
import { pairsFor } from './delta/release-pairs.ts'
import { table } from './delta/report.ts'
import { CommandFailed, run } from './delta/run-command.ts'
import { writeLargeTree } from './large/generate-tree.ts'
import { familyTicks, readIfPresent } from './release/processes.ts'
import { Workspace } from './release/workspace.ts'

/** Each program is written in Go, and its two versions are separate builds. */
const inputs = {
  usual: { files: 1_000, releases: 20, logLines: 10_000, program: 'fzf@0.70.0..0.71.0' },
  large: { files: 10_000, releases: 200, logLines: 100_000, program: 'gh@2.100.0..2.101.0' }
} as const
type Input = (typeof inputs)[keyof typeof inputs]

const { values, positionals } = readFlags({
  allowPositionals: true,
  options: {
    bin: { type: 'string', default: fileURLToPath(new URL('../../bin', import.meta.url)) }
  }
})
const bin = resolve(values.bin)
const prelude = `NODE="${process.execPath}" SODIUM="${fileURLToPath(import.meta.resolve('sodium-native'))}"
  PUB="$NODE ${bin}/ota-publish.js" ON="$NODE ${bin}/ota-node.js"
  pub() { $PUB "$@" --home publisher; }
  signed() { pub "$@" --yes --passphrase-fd 3 3<passphrase; }
  on() { $ON "$@" --home node; }
  briefly() { timeout 5 "$@" || [ $? = 124 ]; }
`

interface Figure {
  readonly name: string
  readonly floor: readonly steps.Floor[]
  /** Null if the step has failed. */
  readonly cpuS: number | null
}

class Run {
  readonly figures: Figure[] = []
  readonly floors = new Map<string, number>()
  readonly #work: Workspace
  #node: ReturnType<Workspace['startNode']> | null = null

  constructor(work: Workspace) {
    this.#work = work
  }

  async measure(input: Input): Promise<void> {
    const work = this.#work
    await this.#writeSite(input)
    for (const [name, command] of Object.entries(steps.floors)) {
      const times: number[] = []
      for (let turn = 0; turn < 3; turn++) {
        times.push(await this.#shell(command))
        await this.#shell('rm -rf linked copied')
      }
      this.floors.set(name, times.toSorted((a, b) => a - b)[1] ?? 0)
    }
    await this.#time(steps.firstSteps)
    await addStatements(work, input.releases, 0)
    await this.#time(steps.publisherSteps)
    this.#node = work.startNode()
    await this.#time(steps.fleetSteps)
    const script = fileURLToPath(new URL('./commands/library-calls.js', import.meta.url))
    const lines = await run(process.execPath, [script, bin], { cwd: work.path('') })
    for (const line of lines.trim().split('\n')) this.figures.push(JSON.parse(line) as Figure)
    if (this.figures.some(({ cpuS }) => cpuS === null)) process.exitCode = 1
    await this.#time(steps.lastSteps)
  }

  async #writeSite({ files, logLines, program }: Input): Promise<void> {
    const [pair] = pairsFor([`conda:${program}`], false)
    const trees = pair === undefined ? null : await downloadPair(pair)
    if (trees?.tag !== 'here') throw new Error(`cannot download ${program}: ${trees?.why}`)
    await this.#work.init('--private')
    await writeLargeTree(this.#work.path('site/files'), {
      seed: '7',
      files,
      version: 1,
      scale: 1 / 15
    })
    const print = `console.log('GET /a/page 200 12 ms\\n'.repeat(${logLines}))\n`
    appendFileSync(this.#work.path('site/server.cjs'), print)
    await this.#shell(`cp "${trees.old}/bin/${pair?.name}" old.program
      cp "${trees.now}/bin/${pair?.name}" new.program; cp old.program site/program`)
  }

  async #shell(command: string): Promise<number> {
    return await this.#work.cpuOf(prelude + command)
  }

  async #time(list: readonly steps.Step[]): Promise<void> {
    for (const step of list) {
      const cpuS = await this.#timeStep(step).catch((error: unknown) => {
        if (!(error instanceof CommandFailed)) throw error
        process.stderr.write(`${step.name}: ${errorMessage(error)}\n`)
        process.exitCode = 1
        return null
      })
      process.stderr.write(`${step.name}: ${cpuS?.toFixed(2) ?? 'failed'}\n`)
      this.figures.push({ ...step, cpuS })
    }
  }

  async #timeStep({ before, run: command, installs }: steps.Step): Promise<number> {
    const node = this.#node
    const nodeS = (): number => (node?.pid === undefined ? 0 : familyTicks(node.pid) / 100)
    const current = readIfPresent(this.#work.path('node/current'))
    // The node may begin to install before the release has ended.
    const early = current === '' ? 0 : nodeS()
    if (before !== undefined) await this.#shell(before)
    const startS = installs === true ? early : nodeS()
    const ownS = await this.#shell(command)
    if (installs === true && node !== null) await this.#work.installed(node, current)
    // Once the node has ended, all of its time is in `ownS`.
    return ownS + nodeS() - startS
  }
}

function cells({ figures, floors }: Run, name: string): readonly string[] {
  const { cpuS = null, floor = [] } = figures.find((figure) => figure.name === name) ?? {}
  const floorS = floor.reduce((sum, part) => sum + (floors.get(part) ?? 0), 0)
  return [cpuS?.toFixed(2) ?? 'failed', floor.length === 0 ? '-' : floorS.toFixed(2)]
}

const runs = new Map<string, Run>()
for (const [name, input] of Object.entries(inputs)) {
  if (positionals.length > 0 && !positionals.includes(name)) continue
  const folder = await mkdtemp(join(tmpdir(), 'upswell-bench-commands-'))
  const work = new Workspace(folder, bin)
  const measured = new Run(work)
  runs.set(name, measured)
  try {
    await measured.measure(input)
  } finally {
    await work.close()
  }
  await realDisk().remove(folder)
}
const [first] = runs.values()
if (first === undefined) throw new Error(`name one of ${Object.keys(inputs).join(', ')}`)
const head = ['CPU seconds', ...[...runs.keys()].flatMap((name) => [name, 'floor'])]
const rows = first.figures.map(({ name }) => [
  name,
  ...[...runs.values()].flatMap((one) => cells(one, name))
])
process.stdout.write(`${table(head, rows)}\n\nNot timed:\n`)
for (const [name, why] of Object.entries(steps.untimed)) process.stdout.write(`  ${name} ${why}\n`)
