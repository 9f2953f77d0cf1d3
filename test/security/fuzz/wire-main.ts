import { floodWire } from './gossip-frames.ts'
import { readFlags, untimedFlag } from '../../support/flags.ts'

/**
 * Sends malformed gossip messages to one node on loopback:
 *
 *   npm run suite -- wire --seed X [--messages 100000]
 *
 * Fails if a handler throws, memory grows or an honest peer waits more than two seconds.
 */
const { values } = readFlags({
  options: {
    ...untimedFlag,
    seed: { type: 'string', default: '1' },
    messages: { type: 'string', default: '100000' }
  }
})
const messages = Number(values.messages)
const slowestMs = values.untimed ? Infinity : 2_000
const growthMax = 64 * 2 ** 20
const closers: (() => unknown)[] = []
let shown = 0
const problems: string[] = []
const mib = (bytes: number): string => (bytes / 2 ** 20).toFixed(0)

for (const patient of [true, false]) {
  const report = await floodWire(
    { teardown: (fn) => closers.push(fn) },
    {
      seed: values.seed,
      messages: patient ? messages : Math.ceil(messages / 10),
      patient,
      onProgress: (sent) => {
        if (Math.abs(sent - shown) < 10_000) return
        shown = sent
        process.stderr.write(`${sent.toLocaleString('en')} sent\n`)
      }
    }
  )
  const [warm, end] = report.held
  if (report.handlerFaults > 0) problems.push(`${report.handlerFaults} handlers threw`)
  if (end - warm > growthMax) problems.push(`memory grew by ${mib(end - warm)} MiB`)
  if (report.slowestProbeMs > slowestMs) problems.push('an honest peer waited too long')
  process.stdout.write(
    `${patient ? 'slow' : 'flood'}: ${report.sent.toLocaleString('en')} malformed messages over ` +
      `${report.connections} connections, ${report.rejects} read to a fault, ${report.cut} cut\n` +
      `  honest probes ${report.probes}, the slowest ${report.slowestProbeMs.toFixed(0)} ms ` +
      `(at most ${slowestMs}); memory ${mib(warm)} -> ${mib(end)} MiB; ` +
      `CPU of all ends ${report.cpuS.toFixed(1)} s\n`
  )
  for (const close of closers.splice(0).toReversed()) await close()
}
process.stdout.write(problems.length === 0 ? 'ok\n' : `not ok: ${problems.join('; ')}\n`)
process.exitCode = problems.length === 0 ? 0 : 1
