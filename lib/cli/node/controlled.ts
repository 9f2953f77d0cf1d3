import { OtaError } from '../../base/errors.ts'
import type { Controlled } from '../../control/api.ts'
import type { Failure } from '../../host/diagnostics/failures.ts'
import type { StatusView } from '../../node/views.ts'
import type { Node } from '../../node/node.ts'
import { parseChoice } from '../../rollout/assent/ballot.ts'
import { fromName, toShortName } from '../../trust/names.ts'
import { formatTime } from '../../host/date-time.ts'
import type { Around } from './around.ts'
import { behindOf } from './fleet/behind.ts'
import type { Bundles } from './bundle/daemon.ts'
import { checkNow } from './check.ts'
import { fleetView } from './fleet/versions.ts'
import { slotOf, type SlotView } from './slot.ts'

/** The operator's words, carried to the conductor and answered in one sentence each. */
export function controlledBy(
  node: Node,
  around: Around,
  bundles: Pick<Bundles, 'take' | 'give'>
): Controlled {
  return {
    status: async () => {
      const mirrors = around.mirrors.views()
      const status = await node.status()
      const names = { running: node.runs(), next: status.next?.release ?? null }
      const { failures: all = [], ...machine } = await around.machine(names)
      const failures = currentFailures(all, status)
      const behind = behindOf(around)
      const self = await around.self()
      return { ...status, slot: ownSlot(around), mirrors, behind, machine, self, failures }
    },
    why: async (release) => {
      const view = await node.why(release)
      const running = node.runs()
      const { shadow, failures: all = [] } = await around.machine({ running, next: view.release })
      const current = release ? [] : currentFailures(all, await node.status())
      const failures = all.filter((one) => one.release === view.release || current.includes(one))
      return { ...view, params: await around.params(view.release, running), shadow, failures }
    },
    onEvent: (fn) => node.onEvent(fn),
    trust: async () => await trustOf(around),
    command: async (word, args) => {
      if (word === 'check') return await checkNow(node, around)
      if (word === 'quit') return await quit(around, args)
      if (word === 'versions') return fleetView(around)
      if (word === 'import') return await bundles.take(args)
      if (word === 'export') return await bundles.give(args)
      return await obey(node, word, args)
    }
  }
}

/** Failures of the running release, the next one, and the quarantined one that failed last. */
function currentFailures(all: readonly Failure[], status: StatusView): readonly Failure[] {
  const { running, next, quarantine } = status
  const last = all.findLast(({ release }) => quarantine.some((one) => one.release === release))
  return all.filter(({ release }) => [running, next, last].some((one) => one?.release === release))
}

function ownSlot({ identity, authority, pool, clock }: Around): SlotView | null {
  return slotOf(identity, { believed: authority.believed, pool }, clock.wallMs())
}

async function trustOf({ authority, pool, store, clock }: Around): Promise<object> {
  const { dumpOf } = await import('./dump/dump.ts')
  return dumpOf({
    source: 'daemon',
    believed: authority.believed,
    height: (channel) => authority.height(channel),
    pool,
    feeds: store.feeds(),
    nowMs: clock.wallMs()
  })
}

type Args = Readonly<Record<string, string>>

/** Each word with what it does and the sentence that says what came of it. */
const deeds: Readonly<Record<string, (node: Node, args: Args) => Promise<object>>> = {
  hold,
  unhold: async (node) => {
    const changed = await node.unhold()
    const now = 'takes new releases'
    return { changed, message: changed ? `this node ${now} from now on` : `it ${now} already` }
  },
  pin: async (node, args) => {
    const { release, changed } = await node.pin(args['release'] ?? '')
    return { release, changed, message: `takes no other release than ${short(release)}` }
  },
  unpin: async (node) => {
    const { changed } = await node.pin(null)
    return { changed, message: changed ? 'takes any release again' : 'nothing was pinned' }
  },
  skip: async (node, args) => {
    const { release, changed } = await node.skip(args['release'] ?? '', true)
    return { release, changed, message: `${short(release)} is passed over here, and no other` }
  },
  unskip: async (node, args) => {
    const { release, changed } = await node.skip(args['release'] ?? '', false)
    const done = changed ? 'is no longer passed over' : 'was not passed over'
    return { release, changed, message: `${short(release)} ${done}` }
  },
  vote: async (node, args) => {
    const choice = parseChoice(args['choice'] ?? '')
    const { release, changed } = await node.vote(
      args['release'] ?? '',
      choice,
      args['reason'] ?? ''
    )
    const says = changed ? 'votes' : 'has voted'
    return { release, choice, changed, message: `this node ${says} ${choice} on ${short(release)}` }
  },
  rollback: async (node, args) => {
    const acceptLoss = args['accept-loss'] === 'yes'
    const { from, to, leaves } = await node.rollback({ to: args['to'] ?? null, acceptLoss })
    const stays = leaves === null ? '' : `; what was written since stays in generation ${leaves}`
    return { from, to, leaves, message: `going back from ${short(from)} to ${short(to)}${stays}` }
  },
  keep: async (node) => {
    const release = await node.keep()
    return { release, message: `stays on ${short(release)}` }
  },
  gc: async (node) => {
    const release = await node.forget()
    return {
      release,
      message: `${short(release)} goes from this disk, and no way leads back to it`
    }
  },
  'quarantine clear': async (node, args) => {
    const release = await node.clear(args['release'] ?? '')
    const now = 'it starts again as soon as nothing else stands against it'
    return { release, message: `${short(release)} is out of quarantine and judged anew: ${now}` }
  },
  label: async (node, args) => {
    const labels = await node.label(labelsOf(args))
    return { labels, message: labelsText(labels) }
  },
  apply
}

async function obey(node: Node, word: string, args: Args): Promise<object> {
  const deed = Object.hasOwn(deeds, word) ? deeds[word] : undefined
  if (deed === undefined) throw new OtaError('USAGE', `the daemon knows no word "${word}"`)
  return await deed(node, args)
}

async function quit(around: Around, args: Args): Promise<object> {
  const pid = await around.quit({ keep: args['keep-app'] === 'yes' })
  if (pid === null) return { pid, message: 'app, daemon and launcher end' }
  const until = 'until the next ota-node run of this home starts it anew'
  return { pid, message: `daemon and launcher end; the app goes on as process ${pid}, ${until}` }
}

async function hold(node: Node, args: Args): Promise<object> {
  const untilMs = args['until'] === undefined ? null : Number(args['until'])
  const reason = (args['reason'] ?? '').slice(0, reasonMost)
  const changed = await node.hold({ untilMs, reason })
  const now = 'takes no new release'
  const until = untilMs === null ? ' from now on' : ` until ${formatTime(untilMs)}`
  return {
    changed,
    untilMs,
    message: changed ? `this node ${now}${until}` : `it ${now} already`
  }
}

async function apply(node: Node, args: Args): Promise<object> {
  const how = { now: args['now'] === 'yes', skipWindow: args['skip-window'] === 'yes' }
  const { release, waits } = await node.apply(args['release'] ?? '', how)
  const start = how.now
    ? 'starts here now, out of its turn, and is reported nowhere'
    : 'starts here when its turn comes'
  const still = waits === null ? '' : `; it still waits: ${waits}`
  return { release, waits, message: `${short(release)} ${start}${still}` }
}

/** Letters of a reason: more is no reason but a text. */
const reasonMost = 200

function labelsOf(args: Args): Readonly<Record<string, string>> {
  const words = (args['labels'] ?? '').split(',').filter((word) => word !== '')
  return Object.fromEntries(
    words.map((word) => {
      const at = word.indexOf('=')
      if (at > 0) return [word.slice(0, at), word.slice(at + 1)] as const
      throw new OtaError('USAGE', `"${word}" is no label: write it as name=value`)
    })
  )
}

function labelsText(labels: Readonly<Record<string, string>>): string {
  const words = Object.entries(labels).map(([name, value]) => `${name}=${value}`)
  return words.length === 0 ? 'no labels' : words.join(' ')
}

function short(name: string | null): string {
  return name === null ? 'none' : toShortName(fromName(name))
}
