/** Records when the app's output was written, and by which release, in `log/app-times.log`. */
import { MIB } from '../../core/base/units.ts'
import { OutputLog, type OutputPosition } from './output-log.ts'

export const outputTimesName = 'app-times'
/** Output within this time shares a mark. */
const resolutionMs = 20

/** Writes `log/app.log`, which holds only what the app printed, and a mark for each burst in it. */
export class TimedOutputLog {
  readonly #output: OutputLog
  readonly #times: OutputLog
  #last: (OutputPosition & { readonly atMs: number; readonly release: string }) | null = null

  constructor(folder: string) {
    this.#output = new OutputLog(folder, 'app')
    this.#times = new OutputLog(folder, outputTimesName, { fileBytesMax: MIB, filesKept: 1 })
  }

  write(bytes: Uint8Array, release: string): void {
    const position = this.#output.write(bytes)
    if (position === null) return
    const [last, atMs] = [this.#last, Date.now()]
    const isSameBurst =
      last?.inode === position.inode &&
      last.release === release &&
      last.offset < position.offset &&
      Math.abs(atMs - last.atMs) < resolutionMs
    if (isSameBurst) return
    this.#last = { ...position, atMs, release }
    this.#times.write(
      Buffer.from(`${position.inode} ${position.offset} ${atMs} ${release.slice(0, 8)}\n`)
    )
  }

  close(): void {
    this.#output.close()
    this.#times.close()
  }
}
