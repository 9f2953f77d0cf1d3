/** Recognises an app that listens elsewhere than its probes and its proxy connect. */
import { portVariable } from '../../../core/records/ota-json/commands.ts'
import { splitAddress } from '../../launcher/sockets/listening.ts'
import { hostOf } from '../../launcher/sockets/port-owner.ts'
import {
  readDescriptorTargets,
  readListeners,
  withDescendants,
  type TcpListener
} from '../../system/proc.ts'
import { findErrorHint } from '../requirements/error-hints.ts'

/** A listen entry. A list of them is in the order of `ota.json`. */
export interface ExpectedListener {
  readonly name: string
  /** Where the node connects to the app. */
  readonly address: string
  /** The node chooses the port, and passes it in a variable. */
  readonly isAssigned: boolean
}

const shownMax = 3
/** Messages such as "shutting down" that may follow a fatal error. */
const exitSlack = 3

/** The listening sockets of a process and its descendants. Empty if they cannot be read. */
export function listenersOf(pid: number): readonly TcpListener[] {
  const open = new Set([...withDescendants(pid)].flatMap((one) => readDescriptorTargets(one) ?? []))
  return readListeners(pid).filter(({ socket }) => open.has(socket))
}

/** What to add to the failure of an app that never became healthy; null if nothing. */
export function listenNote(
  opened: readonly TcpListener[],
  expected: readonly ExpectedListener[]
): string | null {
  const wanted = expected.map((entry) => ({ ...entry, ...splitAddress(entry.address) }))
  const stray = opened.filter(({ port }) => wanted.every((entry) => entry.port !== port))
  for (const [index, { name, address, host, port, isAssigned }] of wanted.entries()) {
    const onPort = opened.filter((listener) => listener.port === port)
    if (onPort.some((listener) => ['0.0.0.0', '::', host].includes(hostOf(listener)))) continue
    const found = onPort.length > 0 ? onPort : stray
    if (found.length === 0) continue
    const shown = [...new Set(found.map(addressOf))].slice(0, shownMax).join(' and ')
    const remedy = isAssigned
      ? `it must listen on ${host} and the port in $${portVariable(name, index)}`
      : `it must listen on ${host === '127.0.0.1' ? address : `0.0.0.0:${port}`}; if that is this machine's own choice, pass --listen ${name}=tcp:HOST:PORT; otherwise the port under "listen" in ota.json must change`
    return `it listens on ${shown}, but ${remedy}`
  }
  return null
}

/** For an app behind a proxy that has exited, because a port other than its own was taken. */
export function fixedPortNote(output: string, assigned: readonly number[]): string | null {
  const hint = findErrorHint(output, exitSlack)
  if (hint?.kind !== 'port' || assigned.length === 0) return null
  const rule = 'the port in $PORT, which changes at each start'
  if (hint.port === null) return `a port that it opens is in use: it must listen only on ${rule}`
  if (assigned.includes(hint.port)) return null
  return `it tried to open port ${hint.port}, which is in use: it must serve its clients on ${rule}`
}

function addressOf(listener: TcpListener): string {
  const host = hostOf(listener)
  return `${host.includes(':') ? `[${host}]` : host}:${listener.port}`
}
