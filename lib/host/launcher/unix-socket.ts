/** Unix sockets between the node's own processes: their paths, and the JSON lines that they carry. */
import { existsSync, openSync } from 'node:fs'
import type { Socket } from 'node:net'
import { join, relative } from 'node:path'
import { launcherLineBytesMax } from '../../core/base/limits.ts'

/** Reads JSON lines. An overlong or invalid line closes the connection. */
export function onLines(socket: Socket, onValue: (value: Record<string, unknown>) => void): void {
  let rest = ''
  socket.setEncoding('utf8')
  socket.on('data', (text: string) => {
    const lines = text.split('\n')
    lines[0] = rest + lines[0]
    rest = lines.pop() ?? ''
    if (rest.length > launcherLineBytesMax) socket.destroy()
    for (const line of lines) {
      const value = line.length > launcherLineBytesMax ? null : parseObject(line)
      if (value === null) {
        socket.destroy()
        return
      }
      onValue(value)
    }
  })
}

/** Writes one value; does nothing on a closed socket. */
export function sendLine(socket: Socket, value: object): void {
  if (socket.writable) socket.write(JSON.stringify(value) + '\n')
}

/** Null unless the text is a JSON object. */
export function parseObject(line: string): Record<string, unknown> | null {
  try {
    const value: unknown = JSON.parse(line)
    if (typeof value !== 'object' || value === null || Array.isArray(value)) return null
    // A parsed JSON object has only string keys.
    return value as Record<string, unknown>
  } catch (error) {
    if (error instanceof SyntaxError) return null
    throw error
  }
}

/** `sun_path` holds 108 bytes on Linux, 104 on macOS, the ending zero included. */
const socketPathBytesMax = 103

const folders = new Map<string, number>()

/**
 * A path to the Unix socket `folder/name` that fits `sun_path`: absolute, relative, or through an
 * open descriptor of the folder (Linux).
 */
export function socketPath(folder: string, name: string): string {
  const whole = join(folder, name)
  const near = relative(process.cwd(), whole)
  for (const path of [whole, near]) {
    if (Buffer.byteLength(path) <= socketPathBytesMax) return path
  }
  if (!existsSync(folder)) return whole
  const handle = folders.get(folder) ?? openSync(folder, 'r')
  folders.set(folder, handle)
  return `/proc/self/fd/${handle}/${name}`
}
