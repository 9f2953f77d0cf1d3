import { appendFileSync, existsSync, readFileSync } from 'node:fs'
import { isDeepStrictEqual } from 'node:util'
import { isOtaError } from '../../lib/core/base/errors.ts'
import { cacheFolder } from './delta/download.ts'
import { pairsFor, type Pair } from './delta/release-pairs.ts'
import {
  bytesTable,
  costTable,
  overheadTable,
  ratioTable,
  speedTable,
  targetTable,
  wireTable
} from './delta/report.ts'
import { measure, parseRow, type Row } from './delta/measure-pair.ts'
import { isInstalled } from '../support/programs.ts'
import { checkTargets, setMissingTools } from './delta/targets.ts'
import { tools } from './delta/baselines.ts'
import { readFlags } from '../support/flags.ts'

/**
 * Compares update sizes with other delta tools on third-party releases.
 *
 *   npm run bench -- delta [-- --pairs P1,P5 | name@old..new ... | --all] [--patch-only]
 *                         [--rows FILE]
 *
 * Downloads releases A and B, publishes both, and has a node on A fetch B between two real stores.
 * Exits with 1 if a size target is missed. Speed and memory depend on the machine and are only
 * reported. `--all` takes about half an hour, `--patch-only` skips the fetch, and `--rows` saves
 * results so that an interrupted run can resume.
 */
const options = {
  pairs: { type: 'string' },
  all: { type: 'boolean', default: false },
  'patch-only': { type: 'boolean', default: false },
  rows: { type: 'string' }
} as const

const print = (line: string): void => {
  process.stdout.write(`${line}\n`)
}

interface Options {
  readonly pairs: readonly Pair[]
  readonly isPatchOnly: boolean
  /** Results file, one JSON line per pair. */
  readonly file: string | null
}

function parseOptions(): Options {
  const { values, positionals } = readFlags({ options, allowPositionals: true })
  const specs = [...(values.pairs?.split(',') ?? []), ...positionals]
  const pairs = pairsFor(specs, values.all)
  return { pairs, isPatchOnly: values['patch-only'], file: values.rows ?? null }
}

/** Loads the results of earlier runs. */
function loadRows(file: string | null): readonly Row[] {
  if (file === null || !existsSync(file)) return []
  return readFileSync(file, 'utf8').split('\n').flatMap(parseRow)
}

async function bench(): Promise<void> {
  const { pairs, isPatchOnly, file } = parseOptions()
  const saved = loadRows(file)
  const absent = tools.filter((name) => !isInstalled(name))
  if (absent.length > 0) print(`not installed, so not compared: ${absent.join(', ')}`)
  setMissingTools(absent)
  print(`releases and baseline results are cached in ${cacheFolder}`)
  const rows: Row[] = []
  for (const pair of pairs) {
    print(`${pair.id}: ${pair.name} ${pair.old} -> ${pair.now} ...`)
    const matchesPair = (candidate: Row): boolean =>
      isDeepStrictEqual(candidate.pair, pair) && (isPatchOnly || candidate.published !== null)
    const known = saved.find(matchesPair)
    const row = known ?? (await measure(pair, { isPatchOnly }))
    if (typeof row === 'string') {
      print(`${pair.id}: skipped, ${row}`)
      // Measure the remaining pairs, but fail the run.
      process.exitCode = 1
    } else {
      rows.push(row)
      if (file !== null && known === undefined) appendFileSync(file, `\n${JSON.stringify(row)}`)
    }
  }
  if (rows.length > 0) report(rows)
}

function report(rows: readonly Row[]): void {
  const results = checkTargets(rows)
  const parts = [bytesTable(rows), ratioTable(rows)]
  if (rows.some(({ published }) => published !== null)) parts.push(wireTable(rows))
  parts.push(costTable(rows), speedTable(rows), overheadTable(rows), targetTable(results))
  for (const part of parts) print(`\n${part}`)
  print('\n* HDiffPatch is not run: its sizes were recorded once for the listed pairs')
  print('fetched: everything a node on A received, with handshake, proofs, index and headers')
  const missed = results.filter(({ isMet }) => isMet === false)
  if (missed.length > 0) print(`targets missed: ${missed.map(({ id }) => id).join(', ')}`)
  if (missed.length > 0) process.exitCode = 1
}

try {
  await bench()
} catch (error) {
  if (!isOtaError(error, 'USAGE')) throw error
  print(`error: ${error.message}`)
  process.exitCode = 2
}
