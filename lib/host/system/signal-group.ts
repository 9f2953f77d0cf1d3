import { errorCode } from '../../core/base/errors.ts'

/** Signals a process group. Returns false if it is gone or now belongs to another user. */
export function signalGroup(pid: number, signal: NodeJS.Signals | 0): boolean {
  try {
    process.kill(-pid, signal)
    return true
  } catch (error) {
    const code = errorCode(error)
    if (code === 'ESRCH' || code === 'EPERM') return false
    throw error
  }
}
