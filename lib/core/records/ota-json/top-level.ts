/** Declares the top level of `ota.json`. `npm run docs` makes the schema and the manual's page from it. */
import { destinationPattern, isAtLeast } from '../../base/parse.ts'
import { activate } from './activate-section.ts'
import { publishedInstallerKey } from './editor-forms.ts'
import { Field } from './field.ts'
import { image } from './image-section.ts'
import { formerMetrics, metrics } from './metrics-section.ts'
import { readParams } from './params.ts'
import { limits, processes, stop } from './process-section.ts'
import { addressPattern, handover, health, listenEntries, verify } from './service-sections.ts'
import {
  command,
  exactlyOne,
  hookCommand,
  integer,
  oneOf,
  seconds,
  section,
  set,
  Shape,
  shortName,
  text,
  variables,
  type RequiredVersion,
  type Scope
} from './shape.ts'
import { check, migrate, persist, release, state, writable } from './state-sections.ts'

/** A folder of front-end files that nodes also serve while they run another release. */
export interface AssetFolder {
  readonly listen: string
  /** The URL path of the folder, without a final slash. */
  readonly url: string
  /** Relative to the release folder, or absolute in an image. */
  readonly folder: string
}

export type Responsibility =
  | { readonly tag: 'fixed'; readonly value: number }
  | { readonly tag: 'app' }
  | { readonly tag: 'command'; readonly run: readonly string[] }

const versionNumber = text(32, /^[0-9]+(\.[0-9]+){0,2}$/)
const identifiers = set(16, text(32, /^[a-z0-9_]+$/)).or([])

/** An empty text or list stands for any. */
const requires = section('requires', {
  // Minimum version of the installer of a program that uses the library, such as `2.0`. Nodes
  // ignore it.
  installer: versionNumber.optional().publishedAs(publishedInstallerKey),
  daemon: versionNumber.or(''), // Minimum version of Upswell.
  os: identifiers, // Operating systems, such as `linux`.
  arch: identifiers, // Architectures, such as `x64`.
  // Minimum version of Node, such as `>=26`. It does not apply on Bare.
  node: text(32, /^>=[0-9]+(\.[0-9]+){0,2}$/).or('')
})

const validate = section('validate', {
  run: hookCommand, // What to run.
  timeout: seconds(1, 3_600).default(60) // Time limit.
})

const checkPolicy = oneOf('off', 'prefer', 'require').default('prefer')

const shadow = section('shadow', {
  // `prefer` goes on if the run is impossible or inconclusive, and `require` waits.
  policy: checkPolicy,
  window: seconds(1, 86_400).default(60), // Length of the run.
  // A command that runs at the end of the shadow run. It exits with 0 to pass, or with 75 if it
  // cannot tell. Any other result fails the run.
  probe: command.orNull()
})

const network = section('network', {
  policy: checkPolicy, // As `shadow.policy`.
  // Destinations that the app may try: `tcp:` or `udp:`, then a name, address or CIDR block, then a
  // port or `*`, as in `tcp:*.example.org:443` or `tcp:[2001:db8::]/32:443`. The host `*` matches
  // anything, and a name also permits its DNS query. `udp:dht` permits all UDP packets but no
  // names. Unix sockets cannot be declared; they are allowed if the previous version used them.
  expect: set(64, text(128, destinationPattern)).or([])
})

const responsibility = section('responsibility', {
  fixed: integer(0, 100).optional(), // The value.
  // `app`: the app sends `OTA_PRIORITY`. `command`: the last line that `run` prints.
  from: oneOf('app', 'command').optional(),
  run: hookCommand.optional() // Runs every minute, as a probe command does.
})
  .with(exactlyOne(['fixed', 'from']))
  .with({
    anyOf: [
      { not: { required: ['run'] }, properties: { from: { const: 'app' } } },
      { required: ['from', 'run'], properties: { from: { const: 'command' } } }
    ]
  })
  .map(({ fixed }, field, scope): Responsibility => {
    if (fixed !== undefined) {
      for (const key of ['from', 'run']) field.refuse(key, 'cannot be combined with fixed')
      return { tag: 'fixed', value: fixed }
    }
    const tag = field.at('from').oneOf('app', 'command')
    if (tag === 'command') return { tag, run: hookCommand.read(field.at('run'), scope) }
    field.refuse('run', 'requires "from": "command"')
    return { tag }
  })

const assetsExample = 'for example: { "/assets": "dist/assets" }'
const assets = new Shape(
  {
    type: 'object',
    patternProperties: { '^([^:/]+:)?/': text(512, /^[^*?\\]+$/).schema, '^x-': true },
    additionalProperties: false
  },
  readAssets
).hint(assetsExample)

const params = new Shape({ title: 'Parameters' }, readParams)
const shortListen = { title: 'Listen', type: ['array', 'string'], pattern: addressPattern.source }
const shortHealth = { title: 'Health probes', type: ['object', 'string'], pattern: '^/' }

export const otaFile = section('otaFile', {
  // For completion in an editor: `./node_modules/upswell/ota.schema.json`.
  $schema: text(1_024).optional(),
  ota: oneOf(1), // Format version. Required, except in the short form.
  name: shortName, // Name of the app: `a-z`, `0-9`, `.` and `-`, beginning with a letter or digit.
  version: text(64).or(''), // Label of the release.
  // Integration level. 0: any program; 1: socket activation; 2: control stream. See
  // spec/control-stream.md.
  level: oneOf(0, 1, 2).default(0),
  // What a node or a program with the library must have to install the release. Others keep their
  // version, and nodes report `NOT_ELIGIBLE`.
  requires: requires.orEmpty(),
  // A program on `PATH` or in the tree, and its arguments, run without a shell. Leave it out for a
  // data release, or to run the command of an image. It may use the placeholders `{tree}`,
  // `{state}`, `{config}`, `{tmp}` and `{params}`. With a proxy, `${PORT}` is the private port of
  // the first `listen` entry, and `${PORT_NAME}` that of another. `${OTA_ADDRESS_NAME}`,
  // `${OTA_HOST_NAME}` and `${OTA_PORT_NAME}` are the public address of the entry `NAME` on this
  // node, and its parts. Unknown placeholders are rejected.
  start: command.or([]),
  // Up to 16 workers and scheduled jobs beside `start`, by name. They change version together with
  // `start`: see docs/processes.md. `web` and `all` are reserved names.
  processes: processes.optional(),
  // Marks the release of a container image, and overrides the image's settings. `start` replaces
  // `CMD`, and the entrypoint stays.
  image: image.with({ title: 'Container image' }).optional(),
  // A command that checks the files of a data release before they are used.
  validate: validate.optional(),
  // A command that makes an existing service load a data release. It runs after each switch and
  // rollback.
  activate: activate.optional(),
  // Up to 64 environment variables of 4,096 bytes each, which every node can read. Reserved names
  // such as `PATH`, `HOME`, `PORT`, `OTA_*`, `NODE_OPTIONS` and `LD_PRELOAD` are rejected, and a
  // name has at most 64 bytes. An image may set every name except those that the node sets itself.
  env: variables,
  // Time that the app has to become healthy after it starts.
  startTimeout: seconds(1, 3_600).default(60),
  stop: stop.orEmpty(), // How the app is stopped.
  // A list of up to 16 public addresses. The app and its commands get each as `OTA_ADDRESS_NAME`,
  // `OTA_HOST_NAME` and `OTA_PORT_NAME`, as the node's operator has set it. The short form also
  // takes one address as `HOST:PORT`.
  listen: listenEntries.with(shortListen).or([]),
  // How the app is checked: in the short form, a path that answers with 200, and otherwise these
  // fields. Probe commands run with the app's user, directory and environment, and take the
  // placeholders of `start`.
  health: health.with(shortHealth).orEmpty(),
  // Metrics that show the app's work, from a Prometheus page or from commands. A metric is
  // compared between versions if it has `bad`, or if the plan lists it in `gate.metrics`.
  metrics: metrics.with({ title: 'Metrics' }).optional(),
  // The same as `metrics`, but without `bad` and commands.
  'x-upswell-metrics': formerMetrics.with({ deprecated: true }).optional(),
  // How a new version replaces the old one.
  handover: handover.with({ title: 'Handover' }).orEmpty(),
  // The data that the app keeps. Required with `start` or `image`, except in the short form.
  state: state.with({ title: 'State' }).optional(),
  persist: persist.optional(), // Paths in the release folder whose content outlives the release.
  // Folders for the caches of one build, such as `tmp/cache`. They start with the shipped content,
  // and are deleted with the release.
  writable: writable.optional(),
  // Folders of front-end files, by URL path. During a rollout, nodes serve these files to anyone,
  // even while another release is running. Needs the HTTP proxy. See
  // docs/reference/proxies.md#assets.
  assets: assets.optional(),
  // A command that runs before each handover, such as a database migration.
  release: release.optional(),
  // Your own test, which each node runs against the new version once that is healthy. A pass counts
  // as measured, and a failure rolls back: see docs/rollouts.md#your-own-test.
  verify: verify.optional(),
  // Commands that convert the state. See docs/reference/app-data.md#migration-hooks.
  migrate: migrate.orNull(),
  check: check.orNull(), // A command that counts the items in the state.
  shadow: shadow.orEmpty(), // A test run in a jail before the upgrade.
  limits: limits.orEmpty(), // Resource limits.
  network: network.orEmpty(), // The check for unexpected outgoing connections during a shadow run.
  // How much depends on this node, from 0 (the default) to 100. The node with the most upgrades
  // last. In a staged plan, any other node upgrades one stage later from 34, and two stages later
  // from 67. Invalid values from the app or command are ignored, and 100 is assumed until the first
  // valid value.
  responsibility: responsibility.or({ tag: 'fixed', value: 0 }),
  eras: set(16, shortName).or([]), // Supported eras.
  // Up to 64 parameters that `params.json` may set, with names matching `[A-Za-z][A-Za-z0-9_.-]*`.
  params: params.orEmpty(),
  parts: set(16, shortName).or([]) // Components that the app can restart itself.
}).map((keys, file, scope) => {
  const { $schema: _, ota: __, image: container, verify: tests, ...others } = keys
  const { metrics: current, 'x-upswell-metrics': former, ...rest } = others
  if (current)
    file.refuse(
      'x-upswell-metrics',
      'cannot be combined with "metrics"',
      'move its entries to "metrics"'
    )
  const endpoint: (typeof former & { readonly key?: 'metrics' }) | undefined = current
    ? { key: 'metrics', ...current }
    : former
  const stopSignal = file.at('stop').has('signal') ? rest.stop.signal : null
  const newestField = scope.newerFields.reduce<RequiredVersion | undefined>(
    (newest, next) => (newest && isAtLeast(newest.version, next.version) ? newest : next),
    undefined
  )
  return {
    ...rest,
    ...tests,
    state: rest.state ?? state.read(isData(file) ? noState : file.at('state'), scope),
    ...(container && { image: { ...container, stopSignal } }),
    ...(endpoint && { metrics: endpoint }),
    ...(newestField && { newestField })
  }
})

const noState = new Field(new Map([['class', 'none']]), 'state')

/** In a file without `start` and `image`, these keys suggest that `start` was left out by mistake. */
export const programKeys = [
  'processes',
  'level',
  'stop',
  'persist',
  'writable',
  'assets',
  'release',
  'verify',
  'migrate',
  'check',
  'shadow',
  'limits',
  'network',
  'parts'
]

/** A data release may have these only with `activate`. They describe the service that reads the data. */
export const serviceKeys = [
  'startTimeout',
  'listen',
  'health',
  'handover',
  'metrics',
  'x-upswell-metrics'
]
export const serviceHandoverKeys = ['observe', 'maxUnavailable', 'groupBy']

export function isData(file: Field): boolean {
  return !file.has('start') && !file.has('image')
}

const urlKey = /^(?:([^:/]+):)?((?:\/[\w.~@+-]+)*)\/?$/

function readAssets(field: Field, { listen: entries, isImage }: Scope): readonly AssetFolder[] {
  return field.entries(16).map(([key, value]) => {
    const [match = '', name, url = ''] = urlKey.exec(key) ?? []
    if (!match.includes('/') || hasDotSegment(url))
      field.fail(`${JSON.stringify(key)} is not a URL path`, assetsExample)
    const listen = entries.find((entry) => name === undefined || entry.name === name)?.name
    if (listen === undefined)
      return value.fail(name === undefined ? 'no listen entry' : `no listen entry "${name}"`)
    return { listen, url, folder: readFolder(value, isImage) }
  })
}

/** The top of the release is refused, since it holds the server's code. */
function readFolder(field: Field, isImage: boolean): string {
  const written = field.text(512)
  const path = written.replace(/^\.\//, '').replace(/\/$/, '')
  const form = isImage ? /^(?:\/[^/*?\\]+)+$/ : /^[^/*?\\]+(?:\/[^/*?\\]+)*$/
  if (form.test(path) && !hasDotSegment(path)) return path
  return isImage
    ? field.fail(
        `"${written}" is not a folder of the image`,
        'use a path such as "/app/dist/assets"'
      )
    : field.fail(
        `"${written}" is not a folder inside the release`,
        'use a path such as "dist/assets"'
      )
}

function hasDotSegment(path: string): boolean {
  return /(?:^|\/)\.\.?(?:\/|$)/.test(path)
}
