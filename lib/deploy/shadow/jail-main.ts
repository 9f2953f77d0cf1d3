import { createInterface } from 'node:readline'
import { Socket } from 'node:net'
import { AppObserver } from './app-observer.ts'
import type { ShadowJob, ObserverMessage } from './messages.ts'

/**
 * Entry point of a shadow's jail. Reads its job from descriptor 4 and reports there, ending with
 * the result. Everything in the jail exits with it.
 */
const channel = new Socket({ fd: 4 })
const send = (message: ObserverMessage): void => void channel.write(`${JSON.stringify(message)}\n`)

channel.on('error', () => process.exit(1))
createInterface({ input: channel }).once('line', (line) => {
  // Written by the daemon that created this jail.
  const job = JSON.parse(line) as ShadowJob
  send({ tag: 'up' })
  void new AppObserver(job, send).run().then((end) => {
    channel.end(`${JSON.stringify({ tag: 'end', end } satisfies ObserverMessage)}\n`, () => {
      process.exit(0)
    })
  })
})
