/** The system calls for containers that Node lacks. It loads a native addon, so few programs do. */
import { closeSync, fstatSync, readSync, writeSync } from 'node:fs'
import { getSystemErrorName } from 'node:util'
import { loadKoffi } from '../system/koffi.ts'
import { readProc, readStat } from '../system/proc.ts'
import { isSystemError } from '../system/system-errors.ts'

const koffi = loadKoffi()
const libc = koffi.load(null)
const mountCall = libc.func('mount', 'int', ['str', 'str', 'str', 'unsigned long', 'str'])
const umountCall = libc.func('umount', 'int', ['str'])
const fsetxattrCall = libc.func('fsetxattr', 'int', ['int', 'str', 'void *', 'size_t', 'int'])
const prctlCall = libc.func('prctl', 'int', ['int', 'long', 'long', 'long', 'long'])
const waitpidCall = libc.func('waitpid', 'int', ['int', 'void *', 'int'])
const setsockoptCall = libc.func('setsockopt', 'int', ['int', 'int', 'int', 'void *', 'uint'])
const pipeCall = libc.func('pipe2', 'int', ['void *', 'int'])
const teeCall = libc.func('tee', 'long', ['int', 'int', 'size_t', 'uint'])
const recvCall = libc.func('recv', 'long', ['int', 'void *', 'size_t', 'int'])
const ioctlCall = libc.func('ioctl', 'int', ['int', 'unsigned long', 'void *'])
const numberedCall = libc.func('syscall', 'int', ['long', 'long', 'long', 'long'])

const [readOnly, noSetId, noDevices, remount, bind] = [1, 2, 4, 32, 4096]
const setChildSubreaper = 36
const noHang = 1
const [closeOnExec, countUnread] = [0x8_0000, 0x541b]
const [teeNoWait, recvPeek, recvNoWait] = [2, 2, 0x40]
/** The same on every architecture. */
const [pidfdOpen, pidfdGetfd] = [434, 438]

/** Like a shell's `$?`, a signal number has 128 added. */
export interface ExitStatus {
  readonly code: number
  readonly isSignal: boolean
}

export function mountOverlayFs(target: string, options: string): void {
  check('mount', mountCall('overlay', target, 'overlay', noSetId | noDevices, options))
}

/** Only root can enter it. It may grow to a quarter of the machine's memory. */
export function mountTmpfs(target: string): void {
  check('mount', mountCall('tmpfs', target, 'tmpfs', noSetId, 'mode=700,size=25%'))
}

export function bindMount(source: string, target: string): void {
  check('mount', mountCall(source, target, null, bind, null))
}

/** For a bind mount. */
export function makeReadOnly(target: string): void {
  check('mount', mountCall(null, target, null, remount | bind | readOnly, null))
}

export function unmount(target: string): void {
  check('umount', umountCall(target))
}

/** Sets an extended attribute. */
export function setAttribute(fd: number, name: string, value: Uint8Array): void {
  check('fsetxattr', fsetxattrCall(fd, name, value, value.byteLength, 0))
}

/** Makes this process the parent of its descendants when their own parent exits. */
export function adoptOrphans(): void {
  check('prctl', prctlCall(setChildSubreaper, 1, 0, 0, 0))
}

/** Collects the exit status of an adopted child; null while it runs, or is yet to be adopted. */
export function tryWait(pid: number): ExitStatus | null {
  const status = new Int32Array(1)
  const result: unknown = waitpidCall(pid, status, noHang)
  if (result === 0 || (result === -1 && readStat(pid) !== null)) return null
  check('waitpid', result)
  const [word = 0] = status
  const signal = word & 0x7f
  return signal === 0
    ? { code: (word >> 8) & 0xff, isSignal: false }
    : { code: 128 + signal, isSignal: true }
}

/** A new descriptor for a file that another process has open. */
export function copyDescriptor(pid: number, fd: number): number {
  const pidfd = check('pidfd_open', numberedCall(pidfdOpen, pid, 0, 0))
  try {
    return check('pidfd_getfd', numberedCall(pidfdGetfd, pidfd, fd, 0))
  } finally {
    closeSync(pidfd)
  }
}

export function setSocketOption(fd: number, level: number, name: number, value: number): void {
  check('setsockopt', setsockoptCall(fd, level, name, Int32Array.of(value), 4))
}

export function openPipe(): { readonly read: number; readonly write: number } {
  const ends = new Int32Array(2)
  check('pipe2', pipeCall(ends, closeOnExec))
  const [read = -1, write = -1] = ends
  return { read, write }
}

export function unreadBytes(pipe: number): number {
  const count = new Int32Array(1)
  check('ioctl', ioctlCall(pipe, countUnread, count))
  return count[0] ?? 0
}

/**
 * Copies the next bytes of a file, pipe or socket into an empty pipe, without consuming them. Returns
 * their number: null if none has arrived yet, and 0 at the end or if `fd` does not allow it.
 */
export function peekInto(fd: number, pipe: number, bytesMax: number): number | null {
  const [stats, bytes] = [fstatSync(fd), Buffer.alloc(bytesMax)]
  try {
    if (stats.isFIFO()) return check('tee', teeCall(fd, pipe, bytesMax, teeNoWait))
    const position = Number(/^pos:\s+(\d+)/.exec(readProc(`self/fdinfo/${fd}`))?.[1])
    const size = stats.isFile()
      ? readSync(fd, bytes, { position })
      : check('recv', recvCall(fd, bytes, bytesMax, recvPeek | recvNoWait))
    return writeSync(pipe, bytes.subarray(0, size))
  } catch (error) {
    if (!isSystemError(error)) throw error
    return error.code === 'EAGAIN' ? null : 0
  }
}

function check(syscall: string, result: unknown): number {
  if (typeof result === 'number' && result >= 0) return result
  const errno = -koffi.errno()
  const code = getSystemErrorName(errno)
  throw Object.assign(new Error(`${syscall} failed with ${code}`), { code, errno, syscall })
}
