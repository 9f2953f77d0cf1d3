import { createInterface } from 'node:readline'
import { Socket } from 'node:net'
import type { AppIsolation } from './app-isolation.ts'
import { AppObserver } from './app-observer.ts'
import type { ShadowJob, ObserverMessage } from './messages.ts'

/** Reads a job from descriptor 4 and reports there, ending with the result. Then exits. */
// oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- each runner extends the job
export function serveObserver<Job extends ShadowJob>(isolate: (job: Job) => AppIsolation): void {
  const channel = new Socket({ fd: 4 })
  const send = (message: ObserverMessage): void => void channel.write(encode(message))
  channel.on('error', () => process.exit(1))
  createInterface({ input: channel }).once('line', (line) => {
    // Written by the daemon that started this process.
    const job = JSON.parse(line) as Job
    send({ tag: 'up' })
    void new AppObserver(job, isolate(job), send).run().then((end) => {
      channel.end(encode({ tag: 'end', end }), () => process.exit(0))
    })
  })
}

function encode(message: ObserverMessage): string {
  return `${JSON.stringify(message)}\n`
}
