import fs, { appendFileSync } from 'node:fs'
import { Socket } from 'node:net'

/**
 * Loaded into the test process, launchers and daemons. Shifts the clock, so that recorded
 * statements never expire, and copies launcher messages and control requests to a file.
 */
export const preloadUrl = import.meta.url

export const realNow = Date.now.bind(Date)
Date.now = (): number => realNow() + Number(process.env['COMPAT_CLOCK_OFFSET'] ?? 0)

// Corestore compares the time in its marker file with the file's own, unless that time is zero.
fs.write = new Proxy(fs.write, {
  apply(target, self, args: unknown[]): unknown {
    const [, bytes] = args
    if (process.env['COMPAT_CLOCK_OFFSET'] !== undefined && Buffer.isBuffer(bytes)) {
      const time = /(?<=^device\/created=)\d+/m.exec(bytes.toString('latin1', 0, 512))
      if (time !== null) bytes.fill('0', time.index, time.index + time[0].length)
    }
    return Reflect.apply(target, self, args)
  }
})

const write = Reflect.get(Socket.prototype, 'write') as (...args: unknown[]) => boolean
Socket.prototype.write = function (this: Socket, ...args: unknown[]): boolean {
  const file = process.env['COMPAT_TRAFFIC']
  const [text] = args
  if (file === undefined || typeof text !== 'string' || !/^(?:\{.*\}\n$|POST \/)/.test(text))
    return write.apply(this, args)
  appendFileSync(file, `${JSON.stringify(text)}\n`)
  const hasRoom = write.apply(this, args)
  // A rollback is armed so briefly that the daemon's own polling can miss that state. The daemon
  // ignores the reply, because its ids start at 1.
  if (text.includes('"do":"arm"')) this.write('{"id":0,"do":"list"}\n')
  return hasRoom
}
