/** Merges an image's own configuration with the `ota.json` that overrides it. */
import type { Argv, OtaJson } from '../ota-json/types.ts'
import type { ImageConfig } from './types.ts'

export interface ImageSettings {
  readonly entrypoint: Argv
  /** The entrypoint, followed by `start` or the image's command. */
  readonly argv: Argv
  readonly env: Readonly<Record<string, string>>
  /** Empty for root. */
  readonly user: string
  readonly workdir: string
  readonly stopSignal: string
  /** Absolute paths, none inside another. They are kept in the app's state. */
  readonly volumes: readonly string[]
}

export function imageSettings(ota: OtaJson, config: ImageConfig): ImageSettings {
  const { image, start } = ota
  const entrypoint = image?.entrypoint ?? config.entrypoint
  // As with `docker run`, another entrypoint discards the image's command.
  const cmd = entrypoint === config.entrypoint ? config.cmd : []
  const imageEnv = config.env.map((line) => {
    const equals = line.indexOf('=')
    return [line.slice(0, equals), line.slice(equals + 1)] as const
  })
  const volumes = [...new Set([...config.volumes, ...(image?.volumes ?? [])])].toSorted()
  return {
    entrypoint,
    argv: [...entrypoint, ...(start.length > 0 ? start : cmd)],
    env: Object.fromEntries([...imageEnv, ...ota.env]),
    user: image?.user ?? config.user,
    workdir: image?.workdir ?? (config.workdir || '/'),
    stopSignal: image?.stopSignal ?? (config.stopSignal || 'SIGTERM'),
    volumes: volumes.filter((path) => !volumes.some((other) => path.startsWith(`${other}/`)))
  }
}
