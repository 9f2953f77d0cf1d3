/** The app's end of the control stream to its node. */
import { Socket } from 'node:net'
import { EraTracker, readEras, type Era, type EraStatus } from './era.ts'
import { Parameters, type Params, type ParamsListener, type RestartListener } from './params.ts'

/** The latest incarnation number that the node assigned to this process; 0 before the first. */
let current = 0

/** Records the argument of `takeover` or `resume`. The number never decreases. */
function recordIncarnation(argument: string): void {
  const incarnation = Number(argument)
  if (Number.isSafeInteger(incarnation) && incarnation > current) current = incarnation
}

/** This process's incarnation number. Every later version has a higher one. */
export function currentIncarnation(): number {
  return current
}

/** Sends one line to the node: `send('OTA_STATE', 'primary')`. Line breaks become spaces. */
export type Send = (key: string, value: string | number) => void

const verbs = [
  'takeover',
  'release',
  'resume',
  'drain',
  'freeze',
  'thaw',
  'shadow-check',
  'era',
  'era-date',
  'era-active',
  'era-off',
  'params',
  'restart'
] as const

/** The era status that each era command sets. */
const eraStatuses: ReadonlyMap<string, EraStatus> = new Map<string, EraStatus>([
  ['era', 'announced'],
  ['era-date', 'dated'],
  ['era-active', 'active'],
  ['era-off', 'off']
])

/** A command from the node. Unknown commands are ignored. */
export type Verb = (typeof verbs)[number]

/**
 * Optional handlers by command. The argument is the incarnation number for `takeover` and `resume`,
 * the era name for era commands (plus the date for `era-date`), a file path for `params`, part
 * names for `restart`, and otherwise empty. Without a handler, `params` and `restart` go to the
 * listeners registered with `on`.
 */
export type Handlers = { readonly [V in Verb]?: (argument: string, send: Send) => unknown }

export interface Ota {
  readonly send: Send
  /** False when running without a node: `send` does nothing and no commands arrive. */
  readonly supervised: boolean
  /** The network's active and upcoming eras. */
  readonly era: Era
  /** The current parameters; empty if the app declares none. */
  readonly params: Params
  /** Listens for new parameters. Throw to reject them. */
  on(event: 'params', listener: ParamsListener): void
  /** Listens for requests to restart a part of the app. */
  on(event: 'restart', listener: RestartListener): void
}

/**
 * Opens the control stream (`OTA_FD`) and dispatches its commands. The stream does not keep the
 * process alive, and the app keeps running if the node exits or was never present.
 */
export function ota(on: Handlers, env: NodeJS.ProcessEnv = process.env): Ota {
  const fd = Number(env['OTA_FD'] ?? 0)
  const parameters = new Parameters(env['OTA_PARAMS_FILE'] ?? null)
  const list = readEras(env)
  if (!Number.isInteger(fd) || fd < 3) {
    return createHandle(parameters, new EraTracker(list, noop), { send: noop, supervised: false })
  }
  const stream = new Socket({ fd })
  const send: Send = (key, value) => {
    if (stream.writable) stream.write(`${key}=${String(value).replaceAll(/[\r\n]/g, ' ')}\n`)
  }
  const era = new EraTracker(list, (counter, value) => send('OTA_COUNTER', `${counter}:${value}`))
  let partialLine = ''
  // An error means that the node is gone: keep serving.
  stream.setEncoding('utf8').on('error', () => undefined)
  stream.on('data', (text: string) => {
    const lines = (partialLine + text).split('\n')
    partialLine = lines.pop() ?? ''
    for (const line of lines) {
      const [, command, argument = ''] = /^OTA=([a-z-]+)(?::(.*))?$/s.exec(line) ?? []
      const verb = verbs.find((candidate) => candidate === command)
      if (verb === undefined) continue
      if (verb === 'takeover' || verb === 'resume') recordIncarnation(argument)
      const eraStatus = eraStatuses.get(verb)
      const [name = '', date = ''] = argument.split(' ')
      if (eraStatus !== undefined) era.update(eraStatus, name, date)
      const handler = on[verb]
      if (handler !== undefined) handler(argument, send)
      else if (verb === 'params') {
        void parameters.update(argument).then((answer) => send('OTA_PARAMS', answer))
      } else if (verb === 'restart') {
        const restarted = parameters.restart(argument.split(','))
        void restarted.then((answer) => send('OTA_RESTARTED', answer))
      }
    }
  })
  stream.unref()
  return createHandle(parameters, era, { send, supervised: true })
}

function noop(): void {
  // An unsupervised app has no node to send to.
}

function createHandle(
  parameters: Parameters,
  era: Era,
  { send, supervised }: Pick<Ota, 'send' | 'supervised'>
): Ota {
  return {
    send,
    supervised,
    era,
    get params() {
      return parameters.current
    },
    on(event: 'params' | 'restart', listener: ParamsListener & RestartListener) {
      if (event === 'params') parameters.onChange(listener)
      else parameters.onRestart(listener)
    }
  }
}

/**
 * Sends heartbeats as requested by `WATCHDOG_USEC`, showing that the event loop is responsive. Does
 * nothing if it is unset. Returns a function that stops them.
 */
export function watchdog(send: Send, env: NodeJS.ProcessEnv = process.env): () => void {
  const intervalMs = Number(env['WATCHDOG_USEC'] ?? 0) / 2_000
  if (!(intervalMs > 0)) return () => undefined
  send('WATCHDOG', 1)
  const timer = setInterval(() => send('WATCHDOG', 1), intervalMs).unref()
  return () => clearInterval(timer)
}
