// Parameters at the desk of a publisher: judged by the schema, compared, shown before anyone signs.
import { rmSync, writeFileSync } from 'node:fs'
import test from 'brittle'
import { InsideDesk, stretchLess } from './inside.ts'
import { errorOf } from './signers.ts'

stretchLess()

const rate = { type: 'integer', min: 1, max: 100, default: 10, restart: 'nothing' }
const mode = { type: 'choice', of: ['fast', 'safe'], default: 'safe' }

/** The program stays, its label and its parameters do not. */
function lay(desk: InsideDesk, version: string, params: object | null): void {
  desk.layBuild('build', version, { level: 2, params: { rate, mode } })
  writeFileSync(desk.file('build/main.js'), 'console.log(1)\n')
  const file = desk.file('build/params.json')
  if (params === null) rmSync(file)
  else writeFileSync(file, JSON.stringify(params))
}

test('a release of parameters is judged, compared with the last one, and shown', async (t) => {
  const desk = new InsideDesk(await t.tmp())
  await desk.found(['a', 'b'], '--root', '2', '--release', '2')
  lay(desk, '1.0.0', { rate: 20 })
  await desk.propose('a', 'r1')
  const answers = await desk.sign('r1', 'a', 'b')
  await desk.must('a', 'commit', 'file:r1.req', ...answers, '--alone')

  lay(desk, '1.1.0', { rate: 200 })
  const bad = await desk.run('a', 'pack', 'file:build', '-o', 'file:r2.pack')
  t.is(bad.exit, 15)
  t.is(errorOf(bad), 'params.json: rate: need 1 to 100, have 200')

  lay(desk, '1.1.0', { rate: 50 })
  await desk.must('a', 'pack', 'file:build', '-o', 'file:r2.pack')
  const kind = ['--channel', 'stable', '--kind', 'params', '-o']
  await desk.must('a', 'propose', 'file:r2.pack', ...kind, 'file:r2.req')
  const { stdout } = await desk.run('a', 'review', 'file:r2.req')
  const lines = stdout.split('\n')
  t.ok(lines.includes('parameters 1 value changed'))
  t.ok(lines.includes('  rate: 50, was 20'))
  t.ok(lines.includes('  for these nothing starts anew'))
  const seen = await desk.must('a', 'review', 'file:r2.req')
  const [{ params }] = seen['artifacts'] as [{ params: object }]
  t.alike(params, {
    named: true,
    values: { rate: 50, mode: 'safe' },
    changes: [{ path: 'rate', from: '20', to: '50' }],
    restart: 'nothing'
  })

  writeFileSync(desk.file('build/main.js'), 'console.log(2)\n')
  await desk.must('a', 'pack', 'file:build', '-o', 'file:r3.pack')
  const code = await desk.run('a', 'propose', 'file:r3.pack', ...kind, 'file:r3.req')
  t.is(code.exit, 2)
  t.ok(errorOf(code).startsWith('--kind params: "main.js" is not as in release '))

  lay(desk, '1.2.0', null)
  await desk.propose('a', 'r4')
  const silent = await desk.run('a', 'review', 'file:r4.req')
  t.ok(silent.stdout.includes('parameters none named: nodes keep theirs'))
})
