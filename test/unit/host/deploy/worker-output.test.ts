import test from 'brittle'
import { fromText } from '../../../../lib/core/base/bytes.ts'
import { readLastError } from '../../../../lib/host/deploy/diagnostics/log-tail.ts'

async function lastError(printed: readonly string[]): Promise<readonly string[] | undefined> {
  const log = fromText(
    printed.map((line) => `worker.1 | ${line}\nGET / 200\n`).join('') +
      'worker.1 | ERROR half a secr'
  )
  const disk = { stat: async () => ({ size: log.length }), readAt: async () => log }
  const site = { disk, home: { path: '/home' } } as unknown as Parameters<typeof readLastError>[0]
  return (await readLastError(site, 'worker'))?.replaceAll('worker.1 | ', '').split('\n')
}

const frames = (text: string): string[] => Array.from({ length: 60 }, () => text)

test("a worker's last error is found among other output, with the useful end of its trace", async (t) => {
  const php = await lastError(['ERROR: wrong password', ...frames('#1 /app/a.php(7): run()')])
  t.alike([php?.[0], php?.length], ['ERROR: wrong password', 9])
  const python = await lastError([
    'Traceback (most recent call last):',
    ...frames('  File "a.py"'),
    'KeyError: 1'
  ])
  t.is(python?.at(-1), 'KeyError: 1')
  t.is(await lastError(['done']), undefined, 'an unfinished line is left out')
})
