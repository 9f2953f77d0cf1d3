import { equal, toHex, type Bytes } from '../../base/bytes.ts'
import { PPM } from '../../base/units.ts'
import { jitterDraw, type U64 } from '../../crowd/draws.ts'
import type { Fold } from '../../crowd/sets/fold.ts'
import { isMyTurnAlone } from './alone.ts'
import { checkpointMs, stageByWeight, type Scene, type Standing } from './scene.ts'
import { backText, isAwaited, isJustBack, openedMs } from './back.ts'
import { armText } from './restart.ts'
import { isMyTurn, lookSmall } from './small.ts'
import { evidenceToHold } from './reasons.ts'
import { turnMs } from './staged.ts'
import type { Run } from '../decide/memory.ts'

/** Whether this node's turn has come, part by part. */
export interface Turn {
  readonly place: boolean
  readonly shadow: boolean
  readonly jitter: boolean
  /** For people: most looks are "not yet", and nobody reads why. */
  readonly text: () => string
  /** Why it waits although its drawn moment may have come; absent: for that alone. */
  readonly delay?: string
  /** Its hash says this stage, so its reports count. */
  readonly counted: boolean
  /** It may switch although the evidence holds: the one node by which a hold ends in a verdict. */
  readonly underHold: boolean
}

const byHand = () => 'applied by hand, out of turn; reports of it count nowhere'

/** Where this node stands in a live rollout. */
export function turnOf(scene: Scene, run: Run, standing: Standing): Turn {
  const { input, facts } = scene
  if ((input.self.appliedNow ?? []).some((id) => equal(id, facts.id))) {
    const text = byHand
    return { place: true, shadow: true, jitter: true, text, counted: false, underHold: false }
  }
  return facts.rollout.bands.small ? smallTurn(scene, run) : stagedTurn(scene, run, standing)
}

function smallTurn(scene: Scene, run: Run): Turn {
  const base = { shadow: true, jitter: true, counted: !run.away, underHold: false }
  const mine = run.mine.find(({ arm }) => arm === 'treated')
  if (run.failedTries > 0 && run.failedMs !== null) {
    const isOver = scene.alarm.reached(run.failedMs + checkpointMs(scene, 0))
    return {
      ...base,
      place: isOver && run.phase === 'filling',
      text: () => 'waits to try once more'
    }
  }
  if (mine !== undefined)
    return { ...base, place: run.phase === 'filling', text: () => 'its turn has come' }
  if (run.phase === 'waiting')
    return { ...base, place: false, text: () => 'looking at what the fleet does' }
  const view = lookSmall(scene, run)
  const own = toHex(scene.input.self.nodeKey)
  const at = view.waiting.findIndex(({ hex }) => hex === own)
  const text = () =>
    at < 0
      ? 'this node is no member yet: its census has not been heard'
      : at < view.free
        ? 'next in order, looks twice'
        : `${at} before it, ${view.inFlight} on their way, ${view.good} good`
  return { ...base, place: isMyTurn(scene, run), text }
}

function stagedTurn(scene: Scene, run: Run, standing: Standing): Turn {
  const { stage, u } = standing
  const text = () => placeText(scene, run, standing)
  const isOpen = run.phase === 'filling' || run.phase === 'baking' || run.phase === 'hold'
  const place = isOpen && stage !== null && stage <= run.stage
  // who comes late has waited: only the own stage is spread, and the one its weight opens
  const isOwn = stage === run.stage
  const isSpread = isOwn || stageByWeight(scene) === run.stage
  // who was away for long may have to let its turn wait
  const isLater = place && isOwn && openedMs(scene, run) > run.startMs
  const waits = isLater && isAwaited(scene, run, standing)
  const opened = waits ? { ...run, startMs: openedMs(scene, run) } : run
  const jitter = place && (!isSpread || scene.alarm.reached(turnMs(scene, opened, run.stage)))
  const shadow = !run.solo || isMyTurnAlone(scene, run, u)
  const counted = isOwn && !run.away && !isJustBack(scene, run)
  const underHold = counted && jitter && isOneMore(scene, run)
  const turn = { place, shadow, jitter, text, counted, underHold }
  const delay = waits ? backText(scene, run) : null
  return delay === null ? turn : { ...turn, delay }
}

function placeText(scene: Scene, run: Run, { stage, u }: Standing): string {
  const share = Number((u * 1_000n) >> 64n) / 10
  const reach = (scene.facts.rollout.bands.list[run.stage - 1]?.reachPpm ?? 0) / (PPM / 100)
  const where =
    stage === null
      ? `place ${share.toFixed(1)} %, kept as control until the last bake ends`
      : `place ${share.toFixed(1)} %, stage ${stage}; ${run.stage} reaches ${reach.toFixed(1)} %`
  const back = backText(scene, run)
  return `${where}${armText(scene, run)}${back === null ? '' : `; ${back}`}`
}

/**
 * Two early failures hold, and a hold that lets nobody switch would never learn more: neither halt
 * nor clear. So under a hold by evidence the stage goes on by single nodes, in the order of their
 * delays, each after the report of the one before could be here, up to its reporters (S68).
 */
function isOneMore(scene: Scene, run: Run): boolean {
  const { input, facts, alarm } = scene
  const { rollout } = facts
  const band = rollout.bands.list[run.stage - 1]
  const fold = input.pool.fold(facts.hex)
  if (band === undefined || evidenceToHold(scene, run).length === 0) return false
  // S104: what people have stopped goes on by itself only when the evidence has cleared
  if ((run.lapsedMs ?? null) !== null) return false
  const most = run.calledUp === true ? band.moreT : band.kT
  if ((fold.stages[run.stage]?.treated ?? 0) >= most) return false
  if (run.mine.some(({ arm, stage }) => arm === 'treated' && stage === run.stage)) return true
  const last = lastSwitched(scene, run.stage)
  if (last === null) return true
  const openMs = last.heardMs + checkpointMs(scene, 0)
  if (!alarm.reached(openMs)) return false
  const { settleMs } = rollout.policy.gate
  // the window behind the last one doubles, as nodes in it may be switched off
  const arm = Math.max(1, Math.floor((rollout.bands.nodes * band.widthPpm) / PPM))
  const behind = delayOf(scene, run.stage, input.self.nodeKey) - last.delay
  let ticks = 0
  while (ticks < 64 && ((1n << 64n) << BigInt(ticks)) / BigInt(arm) < behind) ticks++
  return alarm.reached(openMs + ticks * settleMs)
}

interface Switched {
  readonly heardMs: number
  readonly delay: U64
}

/** The latest enrolment heard in a stage, and the longest delay drawn among those who switched. */
function lastSwitched(scene: Scene, stage: number): Switched | null {
  const fold = scene.input.pool.fold(scene.facts.hex)
  const byStage = switched.get(fold) ?? new Map<number, Switched | null>()
  switched.set(fold, byStage)
  const held = byStage.get(stage)
  if (held !== undefined) return held
  const last = scene.input.pool
    .reporters(scene.facts.hex)
    .filter((one) => one.arm === 'treated' && one.stage === stage)
    .map((one): Switched => ({ heardMs: one.heardMs, delay: delayOf(scene, stage, one.key) }))
    .reduce<Switched | null>(later, null)
  byStage.set(stage, last)
  return last
}

function later(a: Switched | null, b: Switched): Switched {
  if (a === null) return b
  return { heardMs: Math.max(a.heardMs, b.heardMs), delay: a.delay > b.delay ? a.delay : b.delay }
}

const switched = new WeakMap<Fold, Map<number, Switched | null>>()

function delayOf({ facts }: Scene, stage: number, nodeKey: Bytes): U64 {
  return jitterDraw({ lottery: facts.rollout.lottery, stage, nodeKey })
}
