/**
 * A problem, the outlook of a rollout, and the commands that help, as they appear in JSON. The browser
 * code shares these types.
 */
import { shellJoin } from '../base/shell.ts'

/** What anybody can run on a node's own machine. */
type OperatorAction =
  | { readonly kind: 'node-why' | 'node-doctor' | 'node-unhold' | 'node-rollback' | 'node-version' }
  | {
      readonly kind:
        | 'node-status'
        | 'node-force-rollback'
        | 'node-config-show'
        | 'node-config-check'
        | 'node-choose-processes'
    }
  | { readonly kind: 'restart-service' | 'set-clock' | 'list-ports' }
  | { readonly kind: 'node-logs'; readonly process?: string }
  | { readonly kind: 'node-apply' | 'node-clear'; readonly release: string }
  | { readonly kind: 'node-stop-run'; readonly process: string }
  | { readonly kind: 'node-listen'; readonly listener: string }

/** What needs the home of a publisher. `node` is the start of a key, and `release` a whole id. */
type SignersAction =
  | { readonly kind: 'nodes' | 'renew-trust' | 'try' }
  | { readonly kind: 'why' | 'revoke'; readonly node: string }
  | { readonly kind: 'sign'; readonly request: string }
  | { readonly kind: 'logs'; readonly node: string; readonly process?: string }
  | { readonly kind: 'stop-command'; readonly node: string; readonly process: string }
  | { readonly kind: 'stop-run'; readonly channel: string; readonly process: string }
  | { readonly kind: 'abort' | 'widen-all'; readonly release: string }
  | { readonly kind: 'widen'; readonly release: string; readonly stage?: number }
  | { readonly kind: 'resume'; readonly release: string; readonly exclude?: readonly string[] }
  | { readonly kind: 'undo-variables'; readonly channel: string; readonly isForced: boolean }
  | { readonly kind: 'go-forward'; readonly channel: string; readonly release: string }
  | {
      readonly kind: 'rollback' | 'release' | 'list-variables' | 'set-variable'
      readonly channel: string
    }

export type Action = OperatorAction | SignersAction

export type Remedy = Action & {
  /** Who can run it. In a public network, a node's operator is none of the signers. */
  readonly audience: 'operator' | 'signers'
  /** When or why to run the command, such as `to stop the release`. */
  readonly purpose: string
  /** The program and its arguments. The reader fills in a word in capitals, such as `DIR`. */
  readonly argv: readonly string[]
  /** `argv` for a shell. */
  readonly command: string
}

/** The `widen` that opens no more than the stage after `stage`. `stages` is 0 in a plan without any. */
export function nextWiden(release: string, stage: number, stages: number): Action {
  if (stages === 0) return { kind: 'widen', release }
  if (stages === 1) return { kind: 'widen-all', release }
  return { kind: 'widen', release, stage: Math.min(stages, Math.max(2, stage + 1)) }
}

export function remedy(purpose: string, action: Action): Remedy {
  const argv = argvOf(action)
  const command = shellJoin(argv, 'linux')
  const audience = argv[0] === 'ota-publish' ? 'signers' : 'operator'
  return { purpose, command, ...action, audience, argv }
}

const onNode = (...words: readonly string[]): readonly string[] => ['ota-node', ...words]
const publish = (...words: readonly string[]): readonly string[] => ['ota-publish', ...words]
export const shortId = (id: string): string => id.slice(0, 8)

/** Nothing if the value is missing, or is the flag's default. */
function flag(name: string, value: string | number | undefined, usual?: string): readonly string[] {
  return value === undefined || value === usual ? [] : [name, String(value)]
}

const fixedCommands = {
  'node-why': onNode('why'),
  'node-doctor': onNode('doctor'),
  'node-status': onNode('status'),
  'node-unhold': onNode('unhold'),
  'node-rollback': onNode('rollback'),
  'node-force-rollback': onNode('rollback', '--force'),
  'node-version': onNode('--version'),
  'node-config-show': onNode('config', 'show'),
  'node-config-check': onNode('config', 'check'),
  'node-choose-processes': onNode('setup', '--processes', 'NAMES'),
  'restart-service': ['systemctl', 'restart', 'ota-node@*'],
  'set-clock': ['timedatectl', 'set-ntp', 'true'],
  'list-ports': ['ss', '-tulpn'],
  nodes: publish('nodes'),
  'renew-trust': publish('trust', 'propose'),
  try: publish('try', 'DIR'),
  rollback: publish('rollback'),
  release: publish('release', 'DIR'),
  'list-variables': publish('env', 'ls'),
  'set-variable': publish('env', 'set', 'NAME', '--force')
}

function argvOf(action: Action): readonly string[] {
  const release = 'release' in action ? shortId(action.release) : ''
  const channel = 'channel' in action ? flag('--channel', action.channel, 'stable') : []
  // oxlint-disable-next-line typescript/switch-exhaustiveness-check -- `fixedCommands` has the rest.
  switch (action.kind) {
    case 'node-logs':
      return onNode('logs', ...flag('--process', action.process))
    case 'node-apply':
      return onNode('apply', release, '--now')
    case 'node-clear':
      return onNode('quarantine', 'clear', release, '--force')
    case 'node-stop-run':
      return onNode('stop-run', action.process)
    case 'node-listen':
      return onNode('setup', '--listen', `${action.listener}=tcp:HOST:PORT`)
    case 'why':
    case 'revoke':
      return publish(action.kind, action.node)
    case 'sign':
      return publish('sign', action.request)
    case 'logs':
      return publish('logs', action.node, ...flag('--process', action.process))
    case 'stop-command':
      return publish('stop-run', action.process, action.node)
    case 'stop-run':
      return publish('stop-run', action.process, '--channel', action.channel)
    case 'abort':
      return publish('abort', release)
    case 'resume':
      return publish(
        'resume',
        release,
        ...(action.exclude ?? []).flatMap((key) => ['--exclude', key])
      )
    case 'widen':
      return publish('widen', release, ...flag('--to', action.stage))
    case 'widen-all':
      return publish('widen', release, '--all')
    case 'go-forward':
      return publish('rollback', '--to', release, '--force', ...channel)
    case 'undo-variables':
      return publish('env', 'undo', ...(action.isForced ? ['--force'] : []), ...channel)
    default:
      return [...fixedCommands[action.kind], ...channel]
  }
}

/** Worst first. Readers must expect further kinds. */
export const problemKinds = [
  'unheard',
  'outage',
  'lost',
  'canary',
  'no-app',
  'errors',
  'doubt',
  'regression',
  'reading',
  'quorum',
  'stalled',
  'failed',
  'process',
  'waiting',
  'disk',
  'variables',
  'settings',
  'clock',
  'parts',
  'check',
  'resources',
  'egress',
  'behind',
  'trust'
] as const
export type ProblemKind = (typeof problemKinds)[number]

export type Figure = { readonly value: number; readonly unit: 'ratio' | 'bytes' | 'seconds' }

export type Problem = {
  readonly kind: ProblemKind
  /** `critical` if users are probably affected now. */
  readonly severity: 'critical' | 'warning'
  /** Each of these three is null if the problem does not concern a single one. */
  readonly channel: string | null
  readonly node: { readonly key: string; readonly name: string } | null
  readonly release: string | null
  /** The name of the worker or scheduled job that it concerns, if any. */
  readonly process?: string
  /** What is wrong, with its figure. It follows the node's name. It quotes nodes, so escape it. */
  readonly text: string
  readonly figure: Figure | null
  /** The recommended command, and then its alternatives. Nodes choose no part of them but a process name. */
  readonly remedies: readonly Remedy[]
  /** The kind of another problem that stands for the same incident. Views show only that one. */
  readonly explainedBy?: ProblemKind
}

/** Why a rollout needs a person. */
export type NeedCause =
  | 'failed'
  | 'lost'
  | 'rejected'
  | 'number'
  | 'paused'
  | 'brake'
  | 'trust'
  | 'variables'
  | 'question'
  | 'approval'
  | 'members'
  | 'busy'
  | 'operator'
  | 'unpassed'
  | 'reading'
  | 'stalled'

/** What a rollout waits for. `nodes` is the usual course of its plan. */
export type WaitCause =
  | 'nodes'
  | 'answer'
  | 'verdict'
  | 'condition'
  | 'planned'
  | 'outage'
  | 'reading'
  | 'unpassed'
  | 'members'
  | 'operator'
  | 'time'

/** Whether an open rollout goes on by itself, waits for an unknown time, or needs a person. */
export type Outlook = {
  readonly needsPerson: boolean
  /** Readers must expect further causes. */
  readonly cause: NeedCause | WaitCause
  /** It begins with the release's label. It quotes nodes, so escape it. */
  readonly text: string
  /** `text` without the label and the verdict, such as `it failed on web-3`. */
  readonly reason: string
  /** The recommended command, and then its alternatives. Empty unless it needs a person. */
  readonly remedies: readonly Remedy[]
}

/** The same for as long as the problem lasts, while its text and figure change. */
export function problemId({ kind, channel, node, release, process }: Problem): string {
  return [kind, channel, node?.key, release, ...(process ? [process] : [])].join('/')
}
