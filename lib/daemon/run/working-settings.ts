/**
 * Keeps a running node on its settings when a reload meets a mistake. Each daemon that has started
 * saves its settings in `run/settings.json`, where the next daemon of the same launcher finds them.
 */
import { join } from 'node:path'
import { fromText, toText } from '../../core/base/bytes.ts'
import { attempt, isOtaError, orNull } from '../../core/base/errors.ts'
import type { Disk } from '../../core/base/ports.ts'
import * as json from '../../core/records/json-format.ts'
import { dropInWarnings } from '../../host/config/layers.ts'
import {
  parseLayer,
  requireValid,
  validateConfig,
  type ConfigInputs,
  type LoadedConfig
} from '../../host/config/read-config.ts'
import { startTime } from '../../host/launcher/process/pid-files.ts'
import type { ConfigMistake } from '../status/local-notices.ts'

const fileFormat = json.struct(
  {
    /** Its PID and start time. After a restart of the node, a mistake is an error again. */
    launcher: json.string,
    /** The merged files, variables and flags, which any version can validate for itself. */
    layer: json.opaque,
    /** The app's variables, with those of the environment file. */
    env: json.record(json.string),
    literalEnv: json.optional(json.array(json.string)),
    origins: json.record(json.string)
  },
  { v: 1 }
)

export class WorkingSettings {
  readonly #disk: Disk
  readonly #path: string
  readonly #inputs: ConfigInputs
  readonly #launcher = `${process.ppid} ${startTime(process.ppid)}`
  /**
   * Set while the daemon runs on the previous settings. `refused` holds the new settings, encoded, if they
   * passed validation but the daemon could not start with them.
   */
  #fallback: { readonly text: string; readonly refused: string | null } | null = null

  constructor(disk: Disk, home: string, inputs: ConfigInputs) {
    this.#disk = disk
    this.#path = join(home, 'run', 'settings.json')
    this.#inputs = inputs
  }

  /** Those of this launcher's previous daemon; null if there are none that this version can use. */
  async previous(): Promise<LoadedConfig | null> {
    const bytes = await orNull(() => this.#disk.read(this.#path))
    const saved = bytes && json.parseOr(fileFormat, toText(bytes), () => null)
    if (saved?.launcher !== this.#launcher) return null
    const { layer, env, literalEnv, origins } = saved
    const config = parseLayer(layer)
    if (config === null) return null
    const app = { ...config.app, env, ...(literalEnv && { literalEnv }) }
    return { config: { ...config, app }, origins: new Map(Object.entries(origins)), layer }
  }

  /** Call it once the daemon has started. On a full disk, the next daemon has no fall-back. */
  async save(loaded: LoadedConfig): Promise<void> {
    const isSaved = await orNull(async () => {
      await this.#disk.writeDurable(this.#path, fromText(this.#encode(loaded)))
      return true
    })
    if (isSaved === null) await orNull(() => this.#disk.remove(this.#path))
  }

  /** Records why the previous settings are used. `refused` is null if the new ones are not valid. */
  fallBack(text: string, refused: LoadedConfig | null): void {
    this.#fallback = { text, refused: refused && this.#encode(refused) }
  }

  /** What is wrong with the configuration as it is now. */
  async mistake(): Promise<ConfigMistake | null> {
    const isReloaded = this.#fallback !== null
    const loaded = await attempt(async () => {
      const result = await validateConfig(this.#inputs)
      // The next start waits for a missing environment file, which may be on a mount that comes and goes.
      return result.lacksEnvFile === true && !isReloaded ? null : requireValid(result)
    })
    if (isOtaError(loaded)) return { text: loaded.message, isReloaded }
    if (loaded === null || this.#fallback?.refused !== this.#encode(loaded)) return null
    return { text: this.#fallback.text, isReloaded }
  }

  /** The drop-ins that are not read because of their names. */
  async warnings(): Promise<readonly string[]> {
    return (await orNull(() => dropInWarnings(this.#inputs.file))) ?? []
  }

  /** Whether the daemon runs on the previous settings, although the mistake is gone. */
  async isCorrected(): Promise<boolean> {
    return this.#fallback !== null && (await this.mistake()) === null
  }

  #encode({ config: { app }, origins, layer }: LoadedConfig): string {
    const { env, literalEnv } = app
    const saved = {
      layer,
      env,
      ...(literalEnv && { literalEnv }),
      origins: Object.fromEntries(origins)
    }
    return json.stringify(fileFormat, { launcher: this.#launcher, ...saved })
  }
}
