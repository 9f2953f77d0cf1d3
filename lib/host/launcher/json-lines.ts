import type { Socket } from 'node:net'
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
