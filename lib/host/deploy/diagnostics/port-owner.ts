/** Finds out whether a port that the node probes belongs to another instance of the app's program. */
import { basename, isAbsolute } from 'node:path'
import { splitAddress } from '../../launcher/listening-sockets.ts'
import { listPidFiles } from '../../launcher/pid-files.ts'
import {
  listPids,
  readDescriptorTargets,
  readListenersQuickly,
  readProc,
  readStatus,
  withDescendants,
  type TcpListener
} from '../../system/proc.ts'
import { findTagged } from '../../system/process-tag.ts'
import { hostOf } from './listen-note.ts'

/** Their script says which program they run. */
const interpreters = /^(?:node|nodejs|bun|deno|python|ruby|php|perl|java|dotnet)$/
/** An operator may put one of these in front of an app that has its own. */
const proxies = /^(?:nginx|haproxy|caddy|envoy|traefik|apache|httpd|socat|stunnel)$/
/** A shell only starts other programs. */
const shells = /^(?:sh|bash|dash|ash|zsh|busybox)$/
/** Unrelated programs have scripts of these names. */
const commonScripts = /^(?:server|index|main|app|start|run|cli|bundle|manage)(?:\.\w+)?$/
const version = /[-_]?v?\d[\d.]*\d|[-_]?v?\d/g

/** The sockets that receive a connection to `address`. */
export function listenersAt(address: string): readonly TcpListener[] {
  const { host, port } = splitAddress(address)
  const hosts = host === 'localhost' ? ['127.0.0.1', '::1'] : [host]
  const onPort = readListenersQuickly().filter((listener) => listener.port === port)
  const exact = onPort.filter((listener) => hosts.includes(hostOf(listener)))
  return exact.length > 0 ? exact : onPort.filter((one) => ['0.0.0.0', '::'].includes(hostOf(one)))
}

/**
 * True if the sockets belong to a process that runs the same program as the app, but that this node
 * did not start. Any other program may be passing connections on to the app, as a reverse proxy, a
 * socket unit or a container's port forwarder does. `pids` is the launcher's folder of PID files.
 */
export function isOtherInstance(listeners: readonly TcpListener[], pids: string): boolean {
  const started = listPidFiles(pids).filter(({ name }) => name !== 'daemon')
  const own = new Set(started.flatMap(({ pid }) => (pid === null ? [] : [...withDescendants(pid)])))
  const holds = (pid: number): boolean | undefined =>
    readDescriptorTargets(pid)?.some((target) => listeners.some(({ socket }) => socket === target))
  const mayHold = (pid: number): boolean => holds(pid) !== false
  if ([...own].some(mayHold)) return false
  // Only now, because this reads every process of the host.
  for (const { stop } of started)
    for (const pid of stop?.tag === undefined ? [] : findTagged(stop.tag)) own.add(pid)
  if ([...own].some(mayHold)) return false
  const programs = new Set([...own].map(identify))
  return listPids().some((pid) => {
    const program = own.has(pid) ? null : identify(pid)
    if (program === null || !programs.has(program)) return false
    // The descriptors of another user's process cannot be read, but the user of a socket can.
    return holds(pid) ?? listeners.some(({ uid }) => uid === readStatus(pid)?.uid)
  })
}

/** What a process runs. A script with a common name is known by its text, or else not at all. */
export function identify(pid: number): string | null {
  const command = readCommand(pid)
  const program = programOf(command)
  const script = scriptOf(command.slice(1))
  if (program?.includes(' ') !== true || !commonScripts.test(basename(script))) return program
  const text = readProc(`${pid}/${isAbsolute(script) ? 'root' : 'cwd'}/${script}`)
  return text === '' ? null : `${program} ${text}`
}

const scriptOf = (args: readonly string[]): string =>
  args.find((word) => !word.startsWith('-')) ?? ''

const plain = (path: string): string => basename(path).replaceAll(version, '').replace(/:$/, '')

/** The name of a command's program, without its folder and version. Null for a proxy or a shell. */
export function programOf([program = '', ...args]: readonly string[]): string | null {
  const name = plain(program)
  if (name === '' || proxies.test(name) || shells.test(name)) return null
  return interpreters.test(name) ? `${name} ${plain(scriptOf(args))}` : name
}

/** A process that has changed its title has all words in one argument. */
function readCommand(pid: number): readonly string[] {
  const words = readProc(`${pid}/cmdline`).split('\0').filter(Boolean)
  return words.length === 1 && words[0]?.includes(': ') === true ? words[0].split(' ') : words
}
