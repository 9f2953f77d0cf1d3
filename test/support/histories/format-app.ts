/** A program that converts its data when it starts, and exits if the data is newer than it knows. */
import type { Command } from '../../../lib/core/cutover/commands.ts'
import { App, type AppWorld, type Build } from './app.ts'
import type { Host } from './network.ts'

export interface BuildFormat {
  readonly schema: number
  readonly from: readonly number[]
  /** It exits before it touches the data. */
  readonly failsEarly: boolean
}

export interface FormatsWorld extends AppWorld {
  formatOf(build: Build): BuildFormat
}

export function accepts({ schema, from }: BuildFormat, current: number): boolean {
  return schema === current || from.includes(current)
}

export class FormatApp extends App {
  /** The schema of the data on disk. Null until a program has written any. */
  data: number | null = null
  /** The release that converted the data last, and the one that was installed before it. */
  conversion: { readonly by: string; readonly from: string | null } | null = null
  /** The releases whose process has exited here since that conversion. */
  readonly exited = new Set<string>()
  readonly #world: FormatsWorld

  constructor(server: Host, world: FormatsWorld) {
    super(server, world)
    this.#world = world
    this.plan = { handover: 'exclusive' }
  }

  /** The host compares the two `ota.json` files. It does not look at the data. */
  override perform(command: Command): boolean {
    if (command.tag === 'prepare') {
      const { from, release } = command
      const isRefused = from !== null && !accepts(this.#of(release), this.#of(from.release).schema)
      if (isRefused) this.unfit.add(release)
      else this.unfit.delete(release)
    }
    const result = super.perform(command)
    if (command.tag === 'start') this.#convert(command.release)
    return result
  }

  override tell(event: Parameters<App['tell']>[0]): void {
    if (event.tag === 'exited' && this.pointer !== null) this.exited.add(this.pointer.release)
    super.tell(event)
  }

  override cannotStart(build: Build): boolean {
    return super.cannotStart(build) || this.#world.formatOf(build).schema !== this.data
  }

  #convert(release: string): void {
    const format = this.#of(release)
    if (format.failsEarly || format.schema === this.data) return
    if (this.data !== null && !accepts(format, this.data)) return
    this.data = format.schema
    this.conversion = { by: release, from: this.pointer?.prev?.release ?? null }
    this.exited.clear()
  }

  #of(release: string): BuildFormat {
    return this.#world.formatOf(this.#world.buildOf(release))
  }
}
