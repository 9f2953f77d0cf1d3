// What the review of a release says about its processes.
import { readFileSync, writeFileSync } from 'node:fs'
import test from 'brittle'
import { InProcessSigners, useFastKeyDerivation } from '../../../support/cli/in-process-cli.ts'

useFastKeyDerivation()

test('the review shows schedules, compares by name, and warns', { timeout: 120_000 }, async (t) => {
  const signers = await InProcessSigners.solo(t)
  let version = 0
  const release = async (processes: object): Promise<string> => {
    signers.writeBuild('build', `1.0.${version++}`)
    const path = signers.file('build/ota.json')
    writeFileSync(path, JSON.stringify({ ...JSON.parse(readFileSync(path, 'utf8')), processes }))
    const { stdout, stderr } = await signers.run('a', 'release', 'file:build', '--alone', '-y')
    return stdout + stderr
  }
  const worker = { start: ['w'] }
  const report = { start: ['r'], schedule: '30 2\t* * 1', tz: 'Europe/Berlin' }
  const first = await release({ worker, report, 'x-note': 'text' })
  t.ok(/report: 30 2 \* \* 1 on one node, next run Mon \S+ 02:30 Europe\/Berlin/.test(first), first)
  t.absent(/^!.*(?:report|x-note)/m.test(first))

  const second = await release({ report, worker: { ...worker, count: 2 } })
  t.alike(second.match(/^!.*process.*/gm), ['! ota.json processes.worker.count: 2, was 1'])

  const added = await release({
    report,
    worker,
    mail: { ...worker, count: 3 },
    sync: { ...report, servers: 'all' }
  })
  t.alike(
    added.match(/processes\.(?:mail|sync)\.[^,]*/g),
    ['processes.mail.count: 3', 'processes.sync.servers: all'],
    'defaults are no changes'
  )
  await release({ report, worker })

  const third = await release({
    jobs: worker,
    weekly: report,
    bill: { ...report, start: ['b'], schedule: '30 2,14 */2 * 0' },
    fixed: { ...report, start: ['f'], tz: '+02:00' },
    'x-ray': worker
  })
  t.alike(third.match(/\w+ was renamed[^,]*/g), ['report was renamed to weekly'])
  t.alike(third.match(/^! ota.json.*\breport\b.*/gm), [
    '! ota.json removes the process report; a node that runs nothing else would halt this release'
  ])
  for (const text of [
    'adds the process jobs',
    'write 30 2,14 */2 * +0',
    '02:30 +02:00',
    'x-ray does not run'
  ])
    t.ok(third.includes(text), text)

  t.ok((await release({ 'x-ray': worker })).includes('x-ray does not run'), 'also as the only one')
  for (const processes of [{ 'a\u001B[2J': worker }, { a: { 'b\u001B[2J': 1 } }])
    t.ok((await release(processes)).includes('<U+001B>[2J'), 'a key is shown as text')
})
