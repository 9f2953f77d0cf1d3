/** The types of `Publisher.seed`. */

export interface SeedOptions {
  /** Labels or ids. Default: the last ten releases of each channel. */
  readonly releases?: readonly string[]
  /** A mirror folder to keep up to date. */
  readonly mirror?: string
  /** At least 16 KiB. Default: unlimited. */
  readonly uploadBytesPerSecond?: number
}

export interface Seeder {
  /** `HOST:PORT#KEY`. */
  readonly address: string
  /** The number of trees that it served at the start. */
  readonly trees: number
  /** The number of connected peers. */
  peers(): number
  /** The size of the fleet, estimated from the census. */
  nodes(): number
  close(): Promise<void>
}
