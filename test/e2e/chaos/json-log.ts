import { existsSync, readFileSync, statSync } from 'node:fs'

/** Follows a file of JSON lines, and ignores its other lines. */
export class JsonLog<Line> {
  readonly #path: string
  #offset = 0

  constructor(path: string) {
    this.#path = path
  }

  /** The lines that were completed since the last call. */
  read(): readonly Line[] {
    if (!existsSync(this.#path) || statSync(this.#path).size === this.#offset) return []
    const bytes = readFileSync(this.#path)
    const text = bytes.subarray(this.#offset, bytes.lastIndexOf('\n') + 1)
    this.#offset += text.length
    return (text.toString().match(/^\{.*\}$/gm) ?? []).map((line) => JSON.parse(line) as Line)
  }
}
