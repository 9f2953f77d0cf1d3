/** Plays many random histories, or replays and shrinks one. */
import { readFlags } from '../../support/flags.ts'
import { drawClusterHistory } from '../../support/histories/cluster-history.ts'
import { drawHistoryIn, networkKinds } from '../../support/histories/hardships.ts'
import { drawFormatHistory } from '../../support/histories/format-history.ts'
import { playFormats } from '../../support/histories/format-world.ts'
import { describeHistory, shrink } from '../../support/histories/history.ts'
import {
  drawInputHistory,
  type InputHistory
} from '../../support/histories/inputs/input-history.ts'
import { playInputs } from '../../support/histories/inputs/input-world.ts'
import { play, type Result } from '../../support/histories/world.ts'
import { hashDecisions } from './decision-hash.ts'
import { playVariables } from '../../support/histories/variables-world.ts'
import { lastPlainSeed, playUpdaters } from '../../support/histories/updaters/play.ts'

const { values } = readFlags({
  options: {
    from: { type: 'string', default: '1' },
    runs: { type: 'string', default: '2000' },
    seed: { type: 'string' },
    hashes: { type: 'boolean', default: false },
    times: { type: 'boolean', default: false },
    variables: { type: 'boolean', default: false },
    inputs: { type: 'boolean', default: false },
    clusters: { type: 'boolean', default: false },
    formats: { type: 'boolean', default: false },
    private: { type: 'boolean', default: false },
    public: { type: 'boolean', default: false },
    open: { type: 'boolean', default: false },
    updaters: { type: 'boolean', default: false },
    whole: { type: 'boolean', default: false }
  }
})
const fullRuns = 400
/** One seed in this many also plays a history of variables, one of updaters and one of formats. */
const variablesEvery = 10
/** One seed in this many also plays a history with inputs. */
const inputsEvery = 2
const requiredStates = ['the gate halts', 'the fleet rolls back', '60 servers']
const formatStates = ['intermediate release', 'no path', 'fix for broken members']
const print = (text: string): void => void process.stdout.write(`${text}\n`)

type Kind = (typeof networkKinds)[number]
const onlyKind = values.clusters ? 'private' : networkKinds.find((kind) => values[kind])
/** One seed in this many is also played with followers, and one in an open network. */
const otherKindsEvery = 7

function kindsOf(seed: number): readonly Kind[] {
  if (onlyKind !== undefined || values.hashes) return [onlyKind ?? 'private']
  return networkKinds.filter((_, index) => index === 0 || index === seed % otherKindsEvery)
}

const draw = (seed: number, kind: Kind = onlyKind ?? 'private') =>
  values.clusters ? drawClusterHistory(seed) : drawHistoryIn(kind, seed)

const isSpecial = values.formats || values.variables || values.updaters
const isMixed = (seed: number, every = variablesEvery): boolean =>
  seed % every === 0 && !values.hashes && onlyKind === undefined

async function replay(seed: number): Promise<number> {
  if (values.formats) {
    const { violation, trace } = await playFormats(drawFormatHistory(seed))
    print([...trace, violation ?? 'no violation'].join('\n'))
    return violation === null ? 0 : 1
  }
  if (values.variables || values.updaters) {
    const { violation, trace } = await (values.updaters ? playUpdaters : playVariables)(seed)
    print([...trace, violation ?? 'no violation'].join('\n'))
    return violation === null ? 0 : 1
  }
  return await (values.inputs
    ? replayShrunk<InputHistory>(drawInputHistory(seed, onlyKind), playInputs)
    : replayShrunk(draw(seed), play))
}

async function replayShrunk<T extends InputHistory>(
  drawn: T,
  playOne: (history: T) => Promise<Result>
): Promise<number> {
  const rule = values.whole ? undefined : (await playOne(drawn)).violation?.rule
  const history =
    rule === undefined
      ? drawn
      : await shrink(drawn, async (shorter) => (await playOne(shorter)).violation?.rule === rule)
  const { violation, trace } = await playOne(history)
  print([describeHistory(history), ...trace, violation?.message ?? 'no violation'].join('\n'))
  return violation === null ? 0 : 1
}

async function search(from: number, runs: number): Promise<number> {
  const seedsByState = new Map<string, number>()
  const hashOf = values.hashes ? hashDecisions() : null
  let failed = 0
  const note = (reached: ReadonlyMap<string, number>): void => {
    for (const state of reached.keys()) seedsByState.set(state, (seedsByState.get(state) ?? 0) + 1)
  }
  for (let seed = from; seed < from + runs; seed++) {
    if (values.inputs || (isMixed(seed, inputsEvery) && !isSpecial)) {
      const own = values.inputs ? seed : seed / inputsEvery
      const { violation, reached, trace } = await playInputs(drawInputHistory(own, onlyKind))
      if (hashOf !== null) print(`--inputs --seed ${own}: ${hashOf(trace)}`)
      if (violation !== null) print(`--inputs --seed ${own}: ${violation.message}`)
      failed += Number(violation !== null)
      note(reached)
      if (values.inputs) continue
    }
    if (values.formats || (isMixed(seed) && !values.variables && !values.updaters)) {
      const own = values.formats ? seed : seed / variablesEvery
      const { violation, reached, trace } = await playFormats(drawFormatHistory(own))
      if (hashOf !== null) print(`--formats --seed ${own}: ${hashOf(trace)}`)
      if (violation !== null) print(`--formats --seed ${own}: ${violation}`)
      failed += Number(violation !== null)
      note(reached)
      if (values.formats) continue
    }
    if (values.updaters || (isMixed(seed) && !values.variables)) {
      // Consecutive seeds, because their parity chooses the kind of network.
      const turn = seed / variablesEvery
      const own = values.updaters ? seed : turn + lastPlainSeed * (Math.floor(turn / 4) % 4)
      const { violation, trace } = await playUpdaters(own)
      if (hashOf !== null) print(`--updaters --seed ${own}: ${hashOf(trace)}`)
      if (violation !== null) print(`--updaters --seed ${own}: ${violation}`)
      failed += Number(violation !== null)
      if (values.updaters) continue
    }
    if (values.variables || isMixed(seed)) {
      const { violation, trace } = await playVariables(seed)
      if (hashOf !== null) print(`--variables --seed ${seed}: ${hashOf(trace)}`)
      if (violation !== null) print(`--variables --seed ${seed}: ${violation}`)
      failed += Number(violation !== null)
      if (values.variables) continue
    }
    for (const kind of kindsOf(seed)) {
      const { user } = process.cpuUsage()
      const { violation, reached, trace } = await play(draw(seed, kind))
      if (values.times)
        print(`seed ${seed}: ${((process.cpuUsage().user - user) / 1e6).toFixed(1)} CPU s`)
      if (hashOf !== null) print(`seed ${seed}: ${hashOf(trace)}`)
      note(reached)
      if (violation === null) continue
      failed++
      print(`${kind === 'private' ? '' : `--${kind} `}--seed ${seed}: ${violation.message}`)
    }
  }
  const states = [...seedsByState].map(([state, count]) => `${state} ${count}`)
  print(`histories with: ${states.toSorted().join(', ')}`)
  // So many histories that never reach these would prove nothing about them.
  const missed =
    runs < fullRuns || values.variables || values.updaters || values.open || values.clusters
      ? []
      : (values.formats ? formatStates : requiredStates).filter((state) => !seedsByState.has(state))
  for (const state of missed) print(`no history reached: ${state}`)
  print(`${runs - failed} passed, ${failed} failed`)
  return failed + missed.length === 0 ? 0 : 1
}

process.exitCode =
  values.seed === undefined
    ? await search(Number(values.from), Number(values.runs))
    : await replay(Number(values.seed))
