import { open, type FileHandle } from 'node:fs/promises'
import { join } from 'node:path'
import { StringDecoder } from 'node:string_decoder'
import { processLogsName } from '../../launcher/logs.ts'
import { onDisk } from '../../system/system-errors.ts'
import { unlessGone } from '../../system/files.ts'

const newestFirst = ['', '.1', '.2', '.3']

interface LogFile {
  readonly handle: FileHandle
  readonly inode: bigint
  offset: number
}

/** Reads the app's log, or the node's events, across rotation, truncation and removal. */
export class AppLogReader {
  readonly #folder: string
  readonly #name: string
  readonly #decoder = new StringDecoder()
  /** Stays open between reads, so that no other file can reuse its inode number. */
  #current: LogFile | null = null

  /** With `process`, it reads the log of that process alone. */
  constructor(home: string, name: 'app' | 'events', process?: string) {
    this.#name = `${name}.log`
    this.#folder = join(home, 'log', ...(process === undefined ? [] : [processLogsName, process]))
  }

  /** The text written since the last call; the first call returns all that is kept. */
  async read(): Promise<string> {
    return await onDisk('read', this.#folder, async () => {
      const newer = await this.#openNewer()
      let text = await this.#readRest()
      for (const file of newer) {
        await this.close()
        this.#current = file
        text += await this.#readRest()
      }
      return text
    })
  }

  async close(): Promise<void> {
    await this.#current?.handle.close()
    this.#current = null
  }

  /** Files newer than the current one, oldest first. A concurrent rotation shows one twice. */
  async #openNewer(): Promise<readonly LogFile[]> {
    const files: LogFile[] = []
    for (const suffix of newestFirst) {
      const handle = await unlessGone(open(join(this.#folder, this.#name + suffix)))
      if (handle === null) continue
      const { ino: inode, mtimeNs } = await handle.stat({ bigint: true })
      const current = await this.#current?.handle.stat({ bigint: true })
      const isArchived = suffix !== '' && current !== undefined && mtimeNs <= current.mtimeNs
      const isRead = inode === current?.ino || (isArchived && current.nlink === 0n)
      if (isRead || files.some((file) => file.inode === inode)) await handle.close()
      else files.unshift({ handle, inode, offset: 0 })
      if (isRead) break
    }
    return files
  }

  async #readRest(): Promise<string> {
    const file = this.#current
    if (file === null) return ''
    const { size } = await file.handle.stat()
    if (size < file.offset) file.offset = 0
    const bytes = new Uint8Array(size - file.offset)
    const { bytesRead } = await file.handle.read(bytes, 0, bytes.length, file.offset)
    file.offset += bytesRead
    return this.#decoder.write(bytes.subarray(0, bytesRead))
  }
}
