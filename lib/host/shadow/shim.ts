import { createInterface } from 'node:readline'
import { Socket } from 'node:net'
import { Inside } from './inside.ts'
import type { ShadowOrder, ShadowWord } from './order.ts'

/**
 * Entry point of a shadow's jail. Reads its job from descriptor 4 and reports there, ending with
 * the result. Everything in the jail exits with it.
 */
const channel = new Socket({ fd: 4 })
const send = (message: ShadowWord): void => void channel.write(`${JSON.stringify(message)}\n`)

channel.on('error', () => process.exit(1))
createInterface({ input: channel }).once('line', (line) => {
  // Written by the daemon that created this jail.
  const job = JSON.parse(line) as ShadowOrder
  send({ tag: 'up' })
  void new Inside(job, send).run().then((end) => {
    channel.end(`${JSON.stringify({ tag: 'end', end } satisfies ShadowWord)}\n`, () => {
      process.exit(0)
    })
  })
})
