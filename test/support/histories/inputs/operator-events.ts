/** The commands and settings of a node's operator, on members and on followers. */
import { DAY, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { rolloutNote } from '../../../../lib/daemon/node/journal-notes.ts'
import type { DailyWindow, Published } from '../published.ts'
import type { NodeHost } from '../server.ts'
import type { Settings } from '../wishes.ts'
import type { InputEvent, Occasion } from './event.ts'
import type { Undo } from './input-fleet.ts'
import { operatedApp, type OperatedApp } from './operated-app.ts'
import type { Operator } from './operator.ts'
import { sideChannels } from './side-channels.ts'

interface Subject {
  readonly operator: Operator
  readonly host: NodeHost
  /** The newest release of the main channel. */
  readonly newest: Published
}

type OperatorEvent = InputEvent<Subject>

/** A window of half an hour that opens in so many minutes. */
export function windowIn(nowMs: number, minutes: number): DailyWindow {
  return { startMinute: Math.floor(((nowMs + minutes * MINUTE) % DAY) / MINUTE), minutes: 30 }
}

function setting(variants: (nowMs: number) => readonly Settings[]): OperatorEvent {
  return {
    mayStand: true,
    play: async ({ operator, world, oneOf, step }) =>
      await operator.configure(oneOf(variants(world.network.nowMs)), step.pick % 0.1 < 0.07)
  }
}

/** A small plan waits for a member's window, which may be a day away. */
function windowSetting(variants: (nowMs: number) => readonly Settings[]): OperatorEvent {
  return { ...setting(variants), mayStand: 'on a follower' }
}

function applying(options: { now?: true; skipWindow?: true; force?: true }): OperatorEvent {
  const all = { now: false, skipWindow: false, ...options }
  return { play: async ({ operator, newest }) => await operator.apply(newest, all) }
}

/** A change of the app's settings, which the operator takes for a mistake later. */
async function misconfigure(
  { operator, host }: Occasion & Subject,
  set: (app: OperatedApp, isWrong: boolean) => void
): Promise<Undo> {
  const change = (isWrong: boolean) =>
    operator.restart(true, () => {
      set(operatedApp(host), isWrong)
      operatedApp(host).hasNewSettings = true
      host.wishes.obstacles[isWrong ? 'add' : 'delete']('settings')
    })
  await change(true)
  return async () => await change(false)
}

const commands: Readonly<Record<string, OperatorEvent>> = {
  hold: {
    mayStand: true,
    async play({ host }) {
      await host.setHold(true)
      return async () => await host.setHold(false)
    }
  },
  'hold --until': {
    async play({ host, operator, world, step }) {
      const forMs = step.undoMs ?? 30 * MINUTE
      if (host.isHeld || host.rightClockMs > world.network.nowMs) return
      const untilMs = world.network.nowMs + forMs
      await operator.run('hold --until', (node) => node.hold({ untilMs }))
      host.holdUntil(untilMs)
    }
  },
  pin: {
    mayStand: true,
    async play({ operator, host, world, newest, oneOf }) {
      await operator.pin(oneOf([world.checker.find(host.installed) ?? newest, newest]))
      return async () => await operator.pin(null)
    }
  },
  skip: {
    mayStand: true,
    async play({ operator, newest }) {
      await operator.skip(newest, true)
      return async () => await operator.skip(newest, false)
    }
  },
  apply: applying({}),
  'apply --now': applying({ now: true }),
  'apply --force': applying({ now: true, force: true }),
  'apply --skip-window': applying({ skipWindow: true }),
  vote: {
    play: async ({ operator, newest, oneOf }) =>
      await operator.vote(newest, oneOf(['yes', 'yes', 'no', 'abstain'] as const))
  },
  rollback: {
    mayStand: true,
    async play({ operator, host, world, oneOf }) {
      const options = oneOf([{}, {}, { force: true }, { acceptLoss: true }])
      let left: Published | undefined
      await operator.run('rollback', async (node) => {
        left = world.checker.find((await node.rollback(options)).from)
      })
      const release = left
      if (release === undefined) return undefined
      host.wishes.rejected.add(release)
      host.wishes.appliedNow.delete(release)
      return async () => await operator.clear(release)
    }
  },
  restart: { play: async ({ host }) => operatedApp(host).restart() },
  'stop-run': { play: async ({ host }) => void (operatedApp(host).commandHangs = true) },
  keep: { play: async ({ operator }) => void (await operator.run('keep', (node) => node.keep())) },
  gc: { play: async ({ operator }) => void (await operator.run('gc', (node) => node.forget())) },
  'quarantine clear': { play: async ({ operator, newest }) => await operator.clear(newest) },
  quit: {
    play: async ({ host, world, step }) => await world.keepDown(host, step.undoMs ?? MINUTE)
  },
  'quit --keep-app': { play: async ({ operator }) => await operator.restart(true, () => null) },
  label: { play: async ({ operator, oneOf }) => await operator.label(oneOf(['a', 'b'])) },
  check: { play: async ({ host }) => host.process!.startSyncRound() },
  import: { play: async ({ world, host }) => await world.importBundle(host) },
  'reset-identity': {
    async play({ operator, host, world }) {
      if (host.slot !== host.id || host.lag > 0) return
      await operator.restart(false, async () => {
        const memory = rolloutNote.read(host.app.notes)
        const runs = Object.entries(memory.runs).map(([id, run]) => [
          id,
          { ...run, enrolments: [] }
        ])
        const fresh = { ...memory, runs: Object.fromEntries(runs), census: null, eraSignal: null }
        host.app.notes.set(rolloutNote.key, rolloutNote.encode(fresh))
        await host.disk.remove('home/said')
        host.enrol({ ...world.membership, slot: host.id + 128 })
      })
    }
  }
}

const settings: Readonly<Record<string, OperatorEvent>> = {
  channel: setting(() => Object.keys(sideChannels).map((channel) => ({ channel }))),
  level: setting(() => [{ level: 'stage' }, { level: 'stage' }, { level: 'notify' }]),
  consent: setting(() => [{ consent: 'ask' }, { consent: 'ask' }, { consent: 'notify' }]),
  approve: setting(() => [{ approve: 'major' }]),
  tier: setting(() => [{ tier: 1 }, { tier: 2 }]),
  'required attestations': setting(() => [{ attest: 1 }]),
  windows: windowSetting((nowMs) =>
    [-25, 10, 120].map((minutes) => ({ window: windowIn(nowMs, minutes) }))
  ),
  urgent: windowSetting((nowMs) => [{ urgent: 'no', window: windowIn(nowMs, 45) }]),
  minAge: setting(() => [{ minAge: 3 }, { minAge: 40 }]),
  jitter: setting(() => [{ jitter: 2 }, { jitter: 20 }]),
  shamRestart: setting(() => [{ shamRestart: 'no' }]),
  status: setting(() => [{ status: 'off' }]),
  shadow: {
    async play({ operator, host }) {
      const set = (hasShadows: boolean) =>
        operator.restart(true, () => (host.app.hasShadows = hasShadows))
      const before = host.app.hasShadows
      await set(!before)
      return async () => await set(before)
    }
  },
  'failing settings': {
    async play(occasion) {
      // Either the running build exits too, or only the later ones.
      const { number } = occasion.world.checker.find(occasion.host.installed)?.build ?? {
        number: 1
      }
      const from = number + occasion.oneOf([0, 1, 1])
      return await misconfigure(occasion, (app, isWrong) => {
        app.failsFrom = isWrong ? from : Infinity
      })
    }
  },
  'refusing settings': {
    async play(occasion) {
      const reason = occasion.oneOf([
        'not-eligible',
        'cannot-build',
        'unavailable',
        'hook'
      ] as const)
      return await misconfigure(occasion, (app, isWrong) => {
        app.refusal = isWrong ? reason : null
      })
    }
  },
  'slow settings': {
    async play({ operator, host, oneOf }) {
      const app = operatedApp(host)
      const set = (handover: 'overlap' | 'exclusive', startDelayMs: number) =>
        operator.restart(true, () =>
          Object.assign(app, { startDelayMs, plan: { ...app.plan, handover } })
        )
      await set(oneOf(['overlap', 'exclusive']), 20 * SECOND)
      return async () => await set('overlap', 0)
    }
  },
  'busy hook': {
    async play({ operator, host }) {
      await operator.restart(true, () => (operatedApp(host).isBusy = true))
      host.wishes.obstacles.add('busy')
      return () => {
        operatedApp(host).isBusy = false
        host.wishes.obstacles.delete('busy')
      }
    }
  },
  'no seeding': {
    async play({ host }) {
      if (host.unseeded !== null) return undefined
      const kept = (host.unseeded = new Set(host.trees))
      host.trees.clear()
      return () => {
        for (const tree of kept) host.trees.add(tree)
        host.unseeded = null
      }
    }
  },
  'no peers': { play: async ({ world, host }) => world.cutOff(host) },
  mirror: {
    async play({ operator, world, host }) {
      const remove = await operator.configure({ mirror: '/mirror' }, true)
      const connect = world.cutOff(host)
      return async () => {
        connect()
        await remove()
      }
    }
  }
}

export const operatorEvents = { ...commands, ...settings }
