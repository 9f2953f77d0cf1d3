/**
 * The kinds of health probe. A new kind needs a member of `Probe` and an entry in `probeKinds`. The
 * compiler then asks for the code that runs it, and for its form in a run spec and in ota-node.toml.
 */
import { readStart, type CommandScope } from './commands.ts'
import type { Field } from './field.ts'
import { mergeHeaders, readHeaders, type RequestHeaders } from './probe-headers.ts'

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

/** The listen entries and port variables that a probe may refer to. */
export interface ProbeScope extends CommandScope {
  readonly listen: readonly { readonly name: string }[]
  /** A worker or scheduled job has no listen entries, so its probe names a port by number. */
  readonly namesPort?: boolean
}

interface ProbeKind<P extends Probe> {
  /** `value` is under the kind's name in `health.probe`, and `get` gives the keys beside it. */
  readonly read: (value: Field, scope: ProbeScope, get: (key: string) => Field) => P
}

const probeKinds: { readonly [P in Probe as P['tag']]: ProbeKind<P> } = {
  http: {
    read(value, scope, get) {
      const [, name = '', path = ''] = /^([^:]*):(.*)$/.exec(value.text(512)) ?? []
      if (!path.startsWith('/')) value.fail(`expected ${scope.namesPort ? 'PORT' : 'LISTEN'}:/path`)
      const expect = get('expect').or(200, (field) => field.integer(100, 599))
      const headers = get('headers').or({}, (field) => ({ headers: readHeaders(field) }))
      return { tag: 'http', listen: listenName(name, value, scope), path, expect, ...headers }
    }
  },
  tcp: {
    read: (value, scope) => ({ tag: 'tcp', listen: listenName(value.text(32), value, scope) })
  },
  command: {
    read: (value, scope) => ({ tag: 'command', run: readStart(value, scope) })
  },
  alive: {
    read: (value) => ({ tag: 'alive', aliveMs: value.seconds(0.1, 3_600) })
  }
}

const tags = Object.keys(probeKinds) as readonly Probe['tag'][]
const portMax = 65_535
const httpKeys = ['expect', 'headers']

/** Throws `BAD_TREE`. */
export function readProbe(field: Field, scope: ProbeScope): Probe {
  const get = field.object<string>(...tags, ...httpKeys)
  const [tag, other] = tags.filter((key) => get(key).or(false, () => true))
  if (tag === undefined || other !== undefined)
    return field.fail(`expected exactly one of ${tags.join(', ')}`)
  for (const key of tag === 'http' ? [] : httpKeys)
    get(key).or(null, (value) => value.fail('is only valid for an http probe'))
  return probeKinds[tag].read(get(tag), scope, get)
}

/** By default the first port must accept connections. Without ports, the app must stay alive. */
export function defaultProbe(listen: ProbeScope['listen']): Probe {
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

function listenName(name: string, field: Field, { listen, namesPort }: ProbeScope): string {
  if (namesPort === true) {
    const hint = 'name the port on which the process listens, as in "9394:/health" or "9394"'
    const isPort = /^[1-9]\d*$/.test(name) && Number(name) <= portMax
    return isPort ? name : field.fail(`"${name}" is not a port number`, hint)
  }
  return listen.some((entry) => entry.name === name)
    ? name
    : field.fail(`no listen entry "${name}"`)
}
