/**
 * Reads `/proc`. A process can exit at any moment and other systems have no `/proc`, so what cannot
 * be read is empty or null. Sizes come from fields in kB, because the page size varies.
 */
import { existsSync, readdirSync, readFileSync, readlinkSync, readSync } from 'node:fs'
import { endianness } from 'node:os'
import { KIB, SECOND } from '../../core/base/units.ts'
import { unlessUnreadable, withFileSync } from './files.ts'
import { errnoOf } from './system-errors.ts'

export type Pid = number | 'self'

export interface ProcessStat {
  readonly group: number
  /** False for a zombie, unless only its first thread has exited. */
  readonly isRunning: boolean
  /** User and system time, of the process and of the children that it has waited for. */
  readonly cpuMs: number
  /** In clock ticks since boot. With the PID, it identifies a process. */
  readonly startTime: string
}

export interface ProcessStatus {
  /** The real user ID. */
  readonly uid: number
  readonly threads: number
  readonly residentBytes: number
  /** What RLIMIT_DATA counts. Null for a process that is exiting. */
  readonly dataBytes: number | null
  readonly umask: number | null
}

/** `Infinity` means unlimited. */
export interface ResourceLimit {
  readonly soft: number
  readonly hard: number
}

export interface TcpListener {
  /** The 4 or 16 bytes of the local address, in lower-case hexadecimal. */
  readonly address: string
  readonly port: number
  /** As `readDescriptorTargets` names it. */
  readonly socket: string
  /** The user who created it. */
  readonly uid: number
}

export interface OpenFile {
  /** Its entry below `/proc`. */
  readonly link: string
  /** Its path, as the process sees it. */
  readonly target: string
  /** The `O_*` flags. */
  readonly flags: number
  /** The strongest lock that the process holds on it. */
  readonly lock: 'shared' | 'exclusive' | null
}

/** `USER_HZ` is 100 on every architecture that Node supports. */
const tickMs = 10

/** The text of a file, given its path below `/proc`. */
export function readProc(path: string): string {
  return unlessUnreadable(() => readFileSync(`/proc/${path}`, 'utf8')) ?? ''
}

export function listPids(): readonly number[] {
  return listNumbers('/proc')
}

/** The children of each thread of a process, oldest first. */
export function readChildren(pid: number): readonly number[] {
  return listNumbers(`/proc/${pid}/task`).flatMap(
    (thread) => readProc(`${pid}/task/${thread}/children`).match(/\d+/g)?.map(Number) ?? []
  )
}

/** Whether it is process 1 of a PID namespace below this one. */
export function isContainerInit(pid: number): boolean {
  return /^NSpid:.*\d\t1$/m.test(readProc(`${pid}/status`))
}

export function listDescriptors(pid: Pid): readonly number[] {
  return listNumbers(`/proc/${pid}/fd`)
}

/** What the descriptors of a process refer to, such as `socket:[4711]`; null if access is denied. */
export function readDescriptorTargets(pid: Pid): readonly string[] | null {
  const folder = `/proc/${pid}/fd`
  try {
    return readdirSync(folder).flatMap((name) => readTarget(`${folder}/${name}`))
  } catch (error) {
    if (errnoOf(error) === null) throw error
    return errnoOf(error) === 'EACCES' ? null : []
  }
}

/** The descriptors of a process that have a path, apart from its standard streams. */
export function readOpenFiles(pid: number): readonly OpenFile[] {
  return listDescriptors(pid).flatMap((fd) => {
    const link = `/proc/${pid}/fd/${fd}`
    const target = fd > 2 ? unlessUnreadable(() => readlinkSync(link)) : null
    if (!target?.startsWith('/')) return []
    const info = readProc(`${pid}/fdinfo/${fd}`)
    const isExclusive = /^lock:.* WRITE /m.test(info)
    const lock = isExclusive ? 'exclusive' : /^lock:/m.test(info) ? 'shared' : null
    return [{ link, target, flags: Number.parseInt(field(info, 'flags') ?? '0', 8), lock }]
  })
}

function readTarget(link: string): readonly string[] {
  try {
    return [readlinkSync(link)]
  } catch (error) {
    // The descriptor was closed after the listing.
    if (errnoOf(error) === 'ENOENT') return []
    throw error
  }
}

export function readStat(pid: Pid): ProcessStat | null {
  return parseStat(readProc(`${pid}/stat`))
}

/** Whether this process has a terminal that another process group holds. False without `/proc`. */
export function isInBackground(): boolean {
  const text = readProc('self/stat')
  const [, , group, , , foreground] = text.slice(text.lastIndexOf(')') + 2).split(' ')
  return Number(foreground) > 0 && foreground !== group
}

/** The `startTime` of a process; null unless it is running. */
export function runningSince(pid: number): string | null {
  const stat = readStat(pid)
  return stat?.isRunning === true ? stat.startTime : null
}

export function parseStat(text: string): ProcessStat | null {
  // The program's name is in brackets and may contain anything. `fields[0]` is field 3 of proc(5).
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ')
  const startTime = fields[19]
  if (startTime === undefined) return null
  return {
    group: Number(fields[2]),
    isRunning: fields[0] !== 'Z' || Number(fields[17]) > 1,
    cpuMs: fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks), 0) * tickMs,
    startTime
  }
}

export function readStatus(pid: Pid): ProcessStatus | null {
  return parseStatus(readProc(`${pid}/status`))
}

export function parseStatus(text: string): ProcessStatus | null {
  const uid = field(text, 'Uid')
  if (uid === null) return null
  const umask = field(text, 'Umask')
  return {
    uid: Number(uid),
    threads: Number(field(text, 'Threads')),
    residentBytes: sizeField(text, 'VmRSS') ?? 0,
    dataBytes: sizeField(text, 'VmData'),
    umask: umask === null ? null : Number.parseInt(umask, 8)
  }
}

export function readLimit(
  pid: Pid,
  name: 'open files' | 'data size' | 'file locks'
): ResourceLimit | null {
  const [, soft, hard] =
    new RegExp(`^Max ${name} +(\\w+) +(\\w+)`, 'm').exec(readProc(`${pid}/limits`)) ?? []
  if (soft === undefined || hard === undefined) return null
  return { soft: limitValue(soft), hard: limitValue(hard) }
}

function limitValue(text: string): number {
  return text === 'unlimited' ? Infinity : Number(text)
}

/** The path of a process's group under cgroup v2. */
export function readCgroup(pid: Pid): string | null {
  return /^0::(\/.*)$/m.exec(readProc(`${pid}/cgroup`))?.[1] ?? null
}

/** A launcher that manages a cgroup for its app runs in the leaf group `upswell`. */
export function managesCgroup(pid: number | null): boolean {
  return pid !== null && /.\/upswell$/.test(readCgroup(pid) ?? '')
}

export function readWrittenBytes(pid: Pid): number {
  return Number(field(readProc(`${pid}/io`), 'write_bytes'))
}

/** What `read` has returned to a process, and to the children that it has waited for. */
export function readInputBytes(pid: Pid): number {
  return Number(field(readProc(`${pid}/io`), 'rchar'))
}

/** The voluntary context switches of a process's present threads. */
export function readWaits(pid: Pid): number {
  return listNumbers(`/proc/${pid}/task`)
    .map((thread) => field(readProc(`${pid}/task/${thread}/status`), 'voluntary_ctxt_switches'))
    .reduce((sum, count) => sum + Number(count), 0)
}

export function withDescendants(pid: number): ReadonlySet<number> {
  const pids = new Set([pid])
  for (const parent of pids) for (const child of readChildren(parent)) pids.add(child)
  return pids
}

/** How long a process has been running; null unless it is. */
export function readAgeMs(pid: number): number | null {
  const since = runningSince(pid)
  if (since === null) return null
  return Number.parseFloat(readProc('uptime')) * SECOND - Number(since) * tickMs
}

/** The `O_*` flags of one of this process's descriptors. */
export function readDescriptorFlags(fd: number): number | null {
  const flags = field(readProc(`self/fdinfo/${fd}`), 'flags')
  return flags === null ? null : Number.parseInt(flags, 8)
}

export function readAvailableMemory(): number | null {
  return sizeField(readProc('meminfo'), 'MemAvailable')
}

/** The listening TCP sockets of a process's network namespace. Slow with many connections. */
export function readListeners(pid: number | 'self' = 'self'): readonly TcpListener[] {
  return parseListeners(readProc(`${pid}/net/tcp`) + readProc(`${pid}/net/tcp6`))
}

/** Stops at the first connection. Linux lists listeners before those, but an emulation may not. */
export function readListenersQuickly(): readonly TcpListener[] {
  const tables = ['tcp', 'tcp6'].map((name) => unlessUnreadable(() => readUntilConnection(name)))
  return parseListeners(tables.join('\n'))
}

function readUntilConnection(table: string): string {
  return withFileSync(`/proc/net/${table}`, 'r', (fd) => {
    const buffer = Buffer.allocUnsafe(4 * KIB)
    let text = ''
    while (!/^ *\d+: \S+ \S+ 0[^A] /m.test(text.slice(-buffer.length))) {
      const size = readSync(fd, buffer)
      if (size === 0) break
      text += buffer.toString('latin1', 0, size)
    }
    return text.slice(0, text.lastIndexOf('\n') + 1)
  })
}

function parseListeners(tables: string): readonly TcpListener[] {
  const lines = tables.matchAll(/^ *\d+: (\w+):(\w+) \S+ 0A(?: +\S+){3} +(\d+) +\S+ +(\d+)/gm)
  return [...lines].map(([, words = '', port = '', uid, inode]) => {
    const bytes = Buffer.from(words, 'hex')
    const address = (endianness() === 'LE' ? bytes.swap32() : bytes).toString('hex')
    return {
      address,
      port: Number.parseInt(port, 16),
      socket: `socket:[${inode}]`,
      uid: Number(uid)
    }
  })
}

/** The first number after `name:`. */
function field(text: string, name: string): string | null {
  return new RegExp(`^${name}:\\s+(\\d+)`, 'm').exec(text)?.[1] ?? null
}

function sizeField(text: string, name: string): number | null {
  const kib = field(text, name)
  return kib === null ? null : Number(kib) * KIB
}

function listNumbers(folder: string): readonly number[] {
  return (unlessUnreadable(() => readdirSync(folder)) ?? []).map(Number).filter(Number.isInteger)
}

/** The kernel appends this to the path of a removed executable. */
const gone = / \(deleted\)$/

/** The path for spawning this Node. On Linux it works even after the binary was removed. */
export function runningNode(): string {
  const path = process.execPath.replace(gone, '')
  return process.platform !== 'linux' || existsSync(path) ? path : '/proc/self/exe'
}

export const replacedNodeText =
  'the launcher still runs a Node that has been replaced, and lacks the fixes of the new one'

/** Whether a process outlives its executable, as the launcher does after a package upgrade. */
export function runsReplacedNode(pid: number | null): boolean {
  return pid !== null && gone.test(unlessUnreadable(() => readlinkSync(`/proc/${pid}/exe`)) ?? '')
}
