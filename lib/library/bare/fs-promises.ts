/** `node:fs/promises` on Bare, whose file handles lack `writeFile`. */
import promises, { type FileHandle } from 'node:fs/promises'

export * from 'node:fs/promises'

async function open(path: string, flags: string | number, mode?: number): Promise<FileHandle> {
  const file = await promises.open(path, flags, mode)
  const writeFile = async (bytes: Uint8Array): Promise<void> => {
    for (let offset = 0; offset < bytes.byteLength;)
      offset += (await file.write(bytes.subarray(offset))).bytesWritten
  }
  return Object.assign(file, { writeFile })
}

// oxlint-disable-next-line import/no-default-export -- as in Node's module
export default { ...promises, open }
