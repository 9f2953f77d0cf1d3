/**
 * Tells what this program runs on: Linux or another system, and a plain Node or a packaged executable
 * such as Electron.
 */
import { OtaError } from '../../core/base/errors.ts'

export function isElectron(): boolean {
  return 'electron' in process.versions
}

export function isBare(): boolean {
  return 'bare' in process.versions
}

/** Whether this process's executable can run a script for Node. */
export function isPlainNode(): boolean {
  return !isElectron() && !isBare() && !isSingleExecutable()
}

/** Whether this is a Node single executable application, or one made by pkg. */
export function isSingleExecutable(): boolean {
  if (isBare()) return false
  return 'pkg' in process.versions || process.getBuiltinModule('node:sea').isSea()
}

const systemNames: Partial<Record<NodeJS.Platform, string>> = { win32: 'Windows', darwin: 'macOS' }

/** Throws `UNSUPPORTED` on any other platform. */
export function requireLinux(feature: string, hint: string, platform = process.platform): void {
  if (platform === 'linux') return
  const system = systemNames[platform] ?? platform
  throw new OtaError('UNSUPPORTED', `${feature} works only on Linux, not on ${system}`, { hint })
}
