/** What a person can do about a problem, as data. The browser code shares its types. */
import { shellJoin } from '../base/format-text.ts'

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
const shortId = (id: string): string => id.slice(0, 8)

function channelFlag(channel: string): readonly string[] {
  return channel === 'stable' ? [] : ['--channel', channel]
}

function processFlag(name: string | undefined): readonly string[] {
  return name === undefined ? [] : ['--process', name]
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
  try: publish('try', 'DIR')
}

function argvOf(action: Action): readonly string[] {
  // oxlint-disable-next-line typescript/switch-exhaustiveness-check -- `fixedCommands` has the rest.
  switch (action.kind) {
    case 'node-logs':
      return onNode('logs', ...processFlag(action.process))
    case 'node-apply':
      return onNode('apply', shortId(action.release), '--now')
    case 'node-clear':
      return onNode('quarantine', 'clear', shortId(action.release), '--force')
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
      return publish('logs', action.node, ...processFlag(action.process))
    case 'stop-command':
      return publish('stop-run', action.process, action.node)
    case 'stop-run':
      return publish('stop-run', action.process, '--channel', action.channel)
    case 'abort':
      return publish('abort', shortId(action.release))
    case 'resume': {
      const flags = (action.exclude ?? []).flatMap((key) => ['--exclude', key])
      return publish('resume', shortId(action.release), ...flags)
    }
    case 'widen': {
      const flags = action.stage === undefined ? [] : ['--to', String(action.stage)]
      return publish('widen', shortId(action.release), ...flags)
    }
    case 'widen-all':
      return publish('widen', shortId(action.release), '--all')
    case 'go-forward': {
      const { release, channel } = action
      return publish('rollback', '--to', shortId(release), '--force', ...channelFlag(channel))
    }
    case 'rollback':
      return publish('rollback', ...channelFlag(action.channel))
    case 'release':
      return publish('release', 'DIR', ...channelFlag(action.channel))
    case 'list-variables':
      return publish('env', 'ls', ...channelFlag(action.channel))
    case 'undo-variables':
      return publish(
        'env',
        'undo',
        ...(action.isForced ? ['--force'] : []),
        ...channelFlag(action.channel)
      )
    case 'set-variable':
      return publish('env', 'set', 'NAME', '--force', ...channelFlag(action.channel))
    default:
      return fixedCommands[action.kind]
  }
}
