/**
 * The kinds of health probe. A new kind needs a member of `Probe`, a key in both sections and a line in
 * `toProbe`. The compiler then asks for the code that runs it, and for its form in a run spec and in ota-node.toml.
 */
import type { Field } from './field.ts'
import {
  headerNamePattern,
  headersMax,
  headerBytesMax,
  mergeHeaders,
  readHeaders,
  type RequestHeaders
} from './probe-headers.ts'
import {
  command,
  exactlyOne,
  integer,
  portlessCommand,
  seconds,
  section,
  Shape,
  text,
  type Scope,
  type ValueOf
} from './shape.ts'

/** Version of the PROXY protocol: text or binary. */
export type ProxyProtocol = 'v1' | 'v2'

/**
 * A probe with these fields targets the app's own address, never the public one. It is not sent
 * while another process would answer.
 */
interface Connecting {
  /** Name of a `listen` entry. */
  readonly listen: string
  /** Copied from the `listen` entry when the run spec is made. */
  readonly proxyProtocol?: ProxyProtocol
}

/** A probe with this field runs beside the app. Signers review it, and nodes check for its program. */
interface Running {
  readonly run: readonly string[]
}

export type Probe =
  | (Connecting & {
      readonly tag: 'http'
      /** Begins with "/". */
      readonly path: string
      readonly expect: number
      readonly headers?: RequestHeaders
    })
  | (Connecting & { readonly tag: 'tcp' })
  | (Running & { readonly tag: 'command' })
  /** Healthy once the process has stayed alive this long. */
  | { readonly tag: 'alive'; readonly aliveMs: number }

export type ProbeOf<Tag extends Probe['tag']> = Extract<Probe, { tag: Tag }>

const tags = ['http', 'tcp', 'command', 'alive'] as const
const httpKeys = ['expect', 'headers']
const portMax = 65_535

export const requestHeaders: Shape<RequestHeaders> = new Shape(
  {
    type: 'object',
    maxProperties: headersMax,
    propertyNames: { pattern: headerNamePattern.source },
    additionalProperties: text(headerBytesMax, /^[ -~]*$/).schema
  },
  readHeaders
)
const aliveTime = seconds(0.1, 3_600).optional()
const httpStatus = integer(100, 599).default(200)

const appProbeKeys = section('appProbeKeys', {
  // `LISTEN:/path`, where `LISTEN` names a `listen` entry.
  http: text(512).with({ pattern: '^[^:]+:/' }).optional(),
  // The name of a `listen` entry that must accept connections.
  tcp: text(32).with({ pattern: '^[a-z0-9][a-z0-9.-]*$' }).optional(),
  command: command.optional(), // A command that must exit with 0.
  alive: aliveTime, // Time for which the app must stay up.
  expect: httpStatus, // The HTTP status.
  // HTTP probes send `Host: localhost`. For an app that checks the host or redirects to HTTPS, add
  // `{ "Host": "shop.example", "X-Forwarded-Proto": "https" }`. The operator's probes and metric
  // scrapes on that port inherit them.
  headers: requestHeaders.optional()
})

const processProbeKeys = section('processProbeKeys', {
  // `PORT:/path`, where `PORT` is the number of a port on 127.0.0.1.
  http: text(512).with({ pattern: '^[1-9][0-9]{0,4}:/' }).optional(),
  // The number of a port on 127.0.0.1 that must accept connections, as a string.
  tcp: text(32).with({ pattern: '^[1-9][0-9]{0,4}$' }).optional(),
  // A command that must exit with 0. It has the variables of the instance.
  command: portlessCommand.optional(),
  alive: aliveTime, // Time for which the process must stay up.
  expect: httpStatus, // The HTTP status.
  headers: requestHeaders.optional() // Headers of the HTTP request.
})

const oneKind = { ...exactlyOne(tags), dependencies: { expect: ['http'], headers: ['http'] } }

export const appProbe = appProbeKeys
  .with(oneKind)
  .map((keys, field, { listen }) => toProbe(keys, field, listen))

/** A worker or scheduled job has no listen entries, so its probe names a port by number. */
export const processProbe = processProbeKeys
  .with(oneKind)
  .map((keys, field) => toProbe(keys, field, null))

function toProbe(
  { http, tcp, command: run, aliveMs = 0, ...options }: ValueOf<typeof appProbeKeys>,
  field: Field,
  entries: Scope['listen'] | null
): Probe {
  if (tags.filter((tag) => field.has(tag)).length !== 1)
    field.fail(`expected exactly one of ${tags.join(', ')}`)
  if (http !== undefined) {
    const [, name = '', path = ''] = /^([^:]*):(.*)$/.exec(http) ?? []
    if (!path.startsWith('/'))
      field.at('http').fail(`expected ${entries ? 'LISTEN' : 'PORT'}:/path`)
    return { tag: 'http', listen: listenName(name, field.at('http'), entries), path, ...options }
  }
  for (const key of httpKeys) field.refuse(key, 'is only valid for an http probe')
  if (tcp !== undefined) return { tag: 'tcp', listen: listenName(tcp, field.at('tcp'), entries) }
  return run === undefined ? { tag: 'alive', aliveMs } : { tag: 'command', run }
}

/** By default the first port must accept connections. Without ports, the app must stay alive. */
export function defaultProbe(listen: Scope['listen']): Probe {
  const first = listen[0]
  return first === undefined
    ? { tag: 'alive', aliveMs: 20_000 }
    : { tag: 'tcp', listen: first.name }
}

/** An app that needs headers from the release's probe needs them from every request to that port. */
export function withInheritedHeaders<
  T extends { readonly listen?: string; readonly headers?: RequestHeaders }
>(request: T, probe: Probe): T {
  if (probe.tag !== 'http' || probe.listen !== request.listen || probe.headers === undefined)
    return request
  return { ...request, headers: mergeHeaders(probe.headers, request.headers) }
}

function listenName(name: string, field: Field, listen: Scope['listen'] | null): string {
  if (listen === null) {
    const hint = 'name the port on which the process listens, as in "9394:/health" or "9394"'
    const isPort = /^[1-9]\d*$/.test(name) && Number(name) <= portMax
    return isPort ? name : field.fail(`"${name}" is not a port number`, hint)
  }
  return listen.some((entry) => entry.name === name)
    ? name
    : field.fail(`no listen entry "${name}"`)
}
