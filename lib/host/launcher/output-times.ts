/** Records when the app's output was written, and by which release, in `log/app-times.log`. */
import { MIB } from '../../core/base/units.ts'
import { OutputLog, type OutputPosition } from './output-log.ts'

export const outputTimesName = 'app-times'
/** Output within this time shares a mark. */
const resolutionMs = 20
const newline = 0x0a

/** Writes `log/app.log`, which holds only what the app printed, and a mark for each burst in it. */
export class TimedOutputLog {
  readonly #output: OutputLog
  readonly #times: OutputLog
  #last: (OutputPosition & { readonly atMs: number; readonly release: string }) | null = null

  #isInLine = false

  constructor(folder: string) {
    this.#output = new OutputLog(folder, 'app')
    this.#times = new OutputLog(folder, outputTimesName, { fileBytesMax: MIB, filesKept: 1 })
  }

  /** For whole lines, which must not continue an unfinished line of another process. */
  writeLines(bytes: Uint8Array, release: string): void {
    if (this.#isInLine) this.#output.write(Uint8Array.of(newline))
    this.write(bytes, release)
  }

  write(bytes: Uint8Array, release: string): void {
    this.#isInLine = bytes.at(-1) !== newline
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
