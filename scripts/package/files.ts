import * as fs from 'node:fs'
import { dirname, join } from 'node:path'

export const repository = join(import.meta.dirname, '..', '..', '..')

/** The text of a file in `scripts/package/files`. */
export function template(name: string): string {
  return fs.readFileSync(join(repository, 'scripts/package/files', name), 'utf8')
}

/** The regular files below a folder, relative to it and sorted. Node's `recursive` would follow links. */
export function listFiles(folder: string): readonly string[] {
  return fs
    .readdirSync(folder, { withFileTypes: true })
    .flatMap((entry) => {
      if (!entry.isDirectory()) return entry.isFile() ? [entry.name] : []
      return listFiles(join(folder, entry.name)).map((name) => join(entry.name, name))
    })
    .toSorted()
}

export function write(path: string, content: string | Buffer, mode = 0o644): void {
  fs.mkdirSync(dirname(path), { recursive: true })
  fs.writeFileSync(path, content, { mode })
}

/** Copies the content only: the mode of the original depends on the umask it was made with. */
export function copy(from: string, to: string, mode = 0o644): void {
  write(to, fs.readFileSync(from), mode)
}
