/** Runs a single health probe: HTTP, TCP, command or uptime. */
import { connect } from 'node:net'
import { unreachable } from '../../../core/base/assert.ts'
import type { Clock } from '../../../core/base/ports.ts'
import { mergeHeaders } from '../../../core/records/ota-json/probe-headers.ts'
import type { CommandResult } from '../../system/run-bounded.ts'
import { sendProxyHeader } from '../../launcher/sockets/proxy-protocol.ts'
import type { Probe, ProbeOf } from '../../../core/records/ota-json/probes.ts'

/** How the process to be probed can be reached. */
export interface ProbeTarget {
  /** `host:port` of each listen entry, the app's own. */
  readonly addresses: Readonly<Record<string, string>>
  readonly startedMs: number
  /** Whether it is the app that listens there. Assumed by default. */
  readonly isOwn?: (() => Promise<boolean>) | undefined
  /** Runs a command probe. */
  readonly run: (argv: readonly string[], timeMs: number) => Promise<CommandResult>
}

type HttpProbe = ProbeOf<'http'>

const answerBytesMax = 4_096
const excerptMax = 200
/** How long to wait for the body of an unexpected HTTP response. */
const bodyWaitMs = 100

/** How long a probe may take. */
export function probeTimeoutMs(settings: {
  readonly intervalMs: number
  readonly timeoutMs?: number | undefined
}): number {
  return settings.timeoutMs ?? Math.min(5_000, Math.max(1_000, settings.intervalMs))
}

/** The status code of a possibly partial HTTP response, or null. */
function parseStatus(response: string): number | null {
  const [, status] = /^HTTP\/1\.[01] (\d{3})[ \r\n]/.exec(response) ?? []
  return status === undefined ? null : Number(status)
}

/** Runs a probe once. Returns null if it passed within `timeoutMs`, otherwise the failure. */
export async function probeFailure(
  clock: Clock,
  probe: Probe,
  app: ProbeTarget,
  timeoutMs: number
): Promise<string | null> {
  switch (probe.tag) {
    case 'alive': {
      const isOldEnough = clock.steadyMs() - app.startedMs >= probe.aliveMs
      return isOldEnough ? null : `running for less than ${probe.aliveMs} ms`
    }
    case 'tcp':
    case 'http': {
      const address = app.addresses[probe.listen] ?? probe.listen
      const http = probe.tag === 'http' ? probe : null
      const failure = await socketFailure(address, probe, timeoutMs)
      const target = http === null ? `tcp ${address}` : `GET ${address}${http.path}`
      return failure === null ? null : `${target}: ${failure}`
    }
    case 'command':
      return commandFailure(await app.run(probe.run, timeoutMs))
    default:
      return unreachable(probe)
  }
}

/** An excerpt leaves out a word that it would cut, because part of a secret cannot be recognised. */
function firstWords(output: string): string {
  const text = output.trim()
  if (text.length <= excerptMax) return text
  return /^[^]*(?=[\s"',])/.exec(text.slice(0, excerptMax + 1))?.[0] ?? text.slice(0, excerptMax)
}

function lastWords(output: string): string {
  const text = output.trim()
  if (text.length <= excerptMax) return text
  return /(?<=[\s"',])[^]*/.exec(text.slice(-excerptMax - 1))?.[0] ?? text.slice(-excerptMax)
}

/** Only exit code 0 passes. */
export function commandFailure({ end, output: rawOutput }: CommandResult): string | null {
  const output = rawOutput.trim() === '' ? '' : `: ${lastWords(rawOutput)}`
  if (end.timedOut) return `command timed out${output}`
  if (end.overflowed) return `command printed too much${output}`
  if (end.exit === null) return `command was killed by ${end.signal}${output}`
  return end.exit === 0 ? null : `command exited with code ${end.exit}${output}`
}

async function socketFailure(
  address: string,
  probe: ProbeOf<'http' | 'tcp'>,
  timeoutMs: number
): Promise<string | null> {
  const http = probe.tag === 'http' ? probe : null
  const [, host = '', port = ''] = /^\[?(.*?)\]?:(\d+)$/.exec(address) ?? []
  if (port === '') return 'unknown listen address'
  return await new Promise((resolve) => {
    const socket = connect({ host, port: Number(port) })
    let response = ''
    let bodyTimer: NodeJS.Timeout | undefined
    const end = (ifSilent: string | null): void => {
      clearTimeout(timer)
      clearTimeout(bodyTimer)
      socket.destroy()
      resolve(http === null || response === '' ? ifSilent : responseFailure(response, http))
    }
    const timer = setTimeout(() => end(`no answer within ${timeoutMs} ms`), timeoutMs)
    socket.on('error', (error: NodeJS.ErrnoException) => {
      end(`${error.syscall ?? 'connect'} ${error.code ?? error.message}`)
    })
    socket.on('close', () => end('connection closed without an answer'))
    socket.on('connect', () => {
      if (probe.proxyProtocol !== undefined) sendProxyHeader(socket, probe.proxyProtocol)
      if (http === null) end(null)
      else socket.write(requestOf(http))
    })
    socket.setEncoding('utf8').on('data', (text: string) => {
      response += text
      if (parseStatus(response) === http?.expect || response.length > answerBytesMax) end(null)
      else if (response.includes('\n')) bodyTimer ??= setTimeout(() => end(null), bodyWaitMs)
    })
  })
}

function requestOf({ path, headers }: HttpProbe): string {
  const fields = mergeHeaders({ Host: 'localhost' }, headers, { Connection: 'close' })
  const lines = Object.entries(fields).map(([name, value]) => `${name}: ${value}\r\n`)
  return `GET ${path} HTTP/1.1\r\n${lines.join('')}\r\n`
}

function responseFailure(response: string, probe: HttpProbe): string | null {
  const expected = probe.expect
  const status = parseStatus(response)
  if (status === expected) return null
  if (status === null) return `not an HTTP response: ${firstWords(response)}`
  const [head = '', body = ''] = response.split(/\r?\n\r?\n/)
  const isChunked = /^transfer-encoding: *chunked/im.test(head)
  const text = firstWords(isChunked ? (body.split('\r\n')[1] ?? '') : body)
  const hint = headerHint(status, head, probe)
  return `HTTP ${status}, expected ${expected}${hint}${text === '' ? '' : `: ${text}`}`
}

/** The unexpected status with which an HTTP probe was answered; null for any other failure. */
export function failedStatus(failure: string | null): number | null {
  const status = /^GET \S+: HTTP (\d{3}),/.exec(failure ?? '')?.[1]
  return status === undefined ? null : Number(status)
}

/** Whether a probe's failure is a redirect or a client error. An app that is still starting gives neither. */
export function isRejection(failure: string | null): boolean {
  const status = failedStatus(failure) ?? 0
  return status >= 300 && status < 500 && ![408, 425, 429].includes(status)
}

/** Frameworks in production mode refuse unknown hosts and redirect plain HTTP. */
function headerHint(status: number, head: string, { headers = {} }: HttpProbe): string {
  const names = new Set(Object.keys(headers).map((name) => name.toLowerCase()))
  if ([400, 403, 421].includes(status) && !names.has('host'))
    return ' (if the app refuses the host "localhost", set Host in health.probe.headers)'
  if (/^location: *https:/im.test(head) && !names.has('x-forwarded-proto'))
    return ' (a redirect to HTTPS: set X-Forwarded-Proto to "https" in health.probe.headers)'
  return ''
}
