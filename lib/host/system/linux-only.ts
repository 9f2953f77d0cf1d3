import { OtaError } from '../../core/base/errors.ts'

const systemNames: Partial<Record<NodeJS.Platform, string>> = { win32: 'Windows', darwin: 'macOS' }

/** Throws `UNSUPPORTED` on any other platform. */
export function requireLinux(feature: string, hint: string, platform = process.platform): void {
  if (platform === 'linux') return
  const system = systemNames[platform] ?? platform
  throw new OtaError('UNSUPPORTED', `${feature} works only on Linux, not on ${system}`, { hint })
}
