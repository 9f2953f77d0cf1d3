import { readFile, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { SerialQueue } from '../../core/base/queue.ts'
import { withFile } from '../system/files.ts'
import { isSystemError } from '../system/system-errors.ts'
import { decodeAppFile, encodeAppFile, type SavedApp } from './app-file.ts'
import { readPointer } from './self-update/home-files.ts'

/** Records how the app was started, so that the next launcher can start it without a daemon. */
export class SavedApps {
  readonly #home: string
  /** Two copies, because `run/` is in no backup and may be lost at a reboot. */
  readonly #committed: readonly string[]
  readonly #trial: string
  /** By path; null for a file that was removed. */
  readonly #written = new Map<string, string | null>()
  readonly #queue = new SerialQueue()
  #trialRelease: string | null = null

  constructor(home: string) {
    this.#home = home
    this.#committed = [join(home, 'run', 'app.json'), join(home, 'app.json')]
    this.#trial = join(home, 'app-trial.json')
  }

  /** The release and data that the pointer names; null if their start is not on record. */
  async installed(): Promise<SavedApp | null> {
    const pointer = readPointer(this.#home)
    if (pointer === null) return null
    for (const path of [...this.#committed, this.#trial]) {
      // A file that is truncated, or was written by another version, counts as missing.
      const app = await readFile(path, 'utf8')
        .then(decodeAppFile)
        .catch(() => null)
      if (app?.order.release === pointer.release && app.order.gen === pointer.gen) return app
    }
    return null
  }

  /** Saves a committed app in the background. */
  save(app: SavedApp): void {
    const { order } = app
    const text = encode(app)
    for (const path of this.#committed) this.#write(path, text)
    if ((this.#trialRelease ?? order.release) === order.release) this.#write(this.#trial, null)
  }

  /** Saves an app that the pointer may name before it is committed. */
  saveTrial(app: SavedApp): void {
    this.#trialRelease = app.order.release
    this.#write(this.#trial, encode(app))
  }

  /** Forgets an installed release that was stopped on purpose; only a daemon restarts it. */
  ended(release: string): void {
    const pointer = readPointer(this.#home)
    if (release === this.#trialRelease) this.#write(this.#trial, null)
    if (pointer?.phase !== 'committed' || pointer.release !== release) return
    for (const path of this.#committed) this.#write(path, null)
  }

  /** Resolves once all that was saved is on disk. */
  async flush(): Promise<void> {
    await this.#queue.idle()
  }

  #write(path: string, text: string | null): void {
    if (this.#written.get(path) === text) return
    this.#written.set(path, text)
    const write = () => (text === null ? rm(path, { force: true }) : replace(path, text))
    this.#queue.run(write).catch((error: unknown) => {
      // Without the file, starting the app just needs a daemon.
      if (!isSystemError(error)) throw error
      this.#written.delete(path)
    })
  }
}

function encode({ order, ...rest }: SavedApp): string {
  // A process first started in `wait` mode must restart live.
  const run = { ...order, ...(order.pass && { pass: { ...order.pass, mode: 'live' as const } }) }
  return encodeAppFile({ ...rest, order: run })
}

async function replace(path: string, text: string): Promise<void> {
  await withFile(`${path}.tmp`, 'w', async (file) => {
    await file.writeFile(text)
    await file.sync()
  })
  await rename(`${path}.tmp`, path)
}
