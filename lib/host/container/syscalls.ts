/** The system calls for containers that Node lacks. Only the helper programs load this file. */
import { getSystemErrorName } from 'node:util'
import koffi from 'koffi'

const libc = koffi.load(null)
const mountCall = libc.func('mount', 'int', ['str', 'str', 'str', 'unsigned long', 'str'])
const umountCall = libc.func('umount', 'int', ['str'])
const fsetxattrCall = libc.func('fsetxattr', 'int', ['int', 'str', 'void *', 'size_t', 'int'])
const prctlCall = libc.func('prctl', 'int', ['int', 'long', 'long', 'long', 'long'])
const waitpidCall = libc.func('waitpid', 'int', ['int', 'void *', 'int'])

const [noSetId, noDevices, bind] = [2, 4, 4096]
const setChildSubreaper = 36
const noHang = 1

/** Like a shell's `$?`, a signal number has 128 added. */
export interface ExitStatus {
  readonly code: number
  readonly isSignal: boolean
}

export function mountOverlayFs(target: string, options: string): void {
  check('mount', mountCall('overlay', target, 'overlay', noSetId | noDevices, options))
}

export function bindMount(source: string, target: string): void {
  check('mount', mountCall(source, target, null, bind, null))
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

/** Collects the exit status of an adopted child; null while it runs. */
export function tryWait(pid: number): ExitStatus | null {
  const status = new Int32Array(1)
  if (check('waitpid', waitpidCall(pid, status, noHang)) === 0) return null
  const [word = 0] = status
  const signal = word & 0x7f
  return signal === 0
    ? { code: (word >> 8) & 0xff, isSignal: false }
    : { code: 128 + signal, isSignal: true }
}

function check(syscall: string, result: unknown): number {
  if (typeof result === 'number' && result >= 0) return result
  const errno = -koffi.errno()
  const code = getSystemErrorName(errno)
  throw Object.assign(new Error(`${syscall} failed with ${code}`), { code, errno, syscall })
}
