/** What a container writes outside its volumes. */
import * as fs from 'node:fs'
import { join, relative } from 'node:path'
import test from 'brittle'
import { writableFolder } from '../../../../lib/host/container/job.ts'
import { markForRescue, rescueFiles, unkeptFiles } from '../../../../lib/host/container/rescue.ts'
import { base, openNode, sh } from '../../../support/host/container-node.ts'
import { cannotRunContainers as skip } from '../../../support/host/image-tree.ts'
import { writeFiles } from '../../../support/host/images/layout.ts'

const options = { skip, timeout: 180_000 }
const image = { user: 'root' }
const serving = (script: string, folder = '/data'): readonly string[] =>
  sh(`${script}; exec httpd -f -p 127.0.0.1:$PORT -h ${folder}`)

test('files are reported, rescued, and moved to a volume that lists them', options, async (t) => {
  const write =
    'mkdir -p /srv/db; echo one > /srv/db/000003.log; echo x > /srv/db/LOG.tmp; echo x > /tmp/x'
  const node = await openNode(t, {
    a: { image, start: serving(write) },
    b: { image: { ...image, volumes: ['/srv/db'] }, start: serving('touch /srv/db/log', '/srv/db') }
  })
  const reported = async (): Promise<readonly string[]> => {
    const { written } = node.daemon().deployer.folders
    await written.check()
    return written.paths
  }
  await node.install('a')
  t.alike(await reported(), ['containers/writable/a/upper/srv/db/000003.log'])
  await node.restart()
  const [rescued = ''] = await reported()
  t.ok(/^rescued\/container-[^/]+\/srv\/db\/000003.log$/.test(rescued), rescued)
  t.is(fs.readFileSync(join(node.home, rescued), 'utf8'), 'one\n')
  t.absent(fs.existsSync(join(node.home, rescued, '../../../tmp')))
  t.is(await node.install('b'), 'installed')
  t.alike([await node.get('/000003.log'), await node.get('/LOG.tmp')], ['one\n', 'x\n'])
  t.alike(await reported(), [rescued], 'the files of the earlier start stay')
})

test('temporary files, logs, settings and new owners raise no problem', options, async (t) => {
  const files = 'tmp/a run/a var/cache/a var/log/a app/__pycache__/a app/out.log etc/app/site.conf'
  const write = `cd /; for f in ${files}; do mkdir -p $(dirname $f); echo x > $f; done`
  const node = await openNode(t, {
    a: { image, start: serving(`${write}; chown -R 7 /bin; rm /bin/vi`) }
  })
  await node.install('a')
  t.alike(await unkeptFiles(node.home, 9), [])
  await node.restart()
  t.absent(fs.existsSync(join(node.home, 'rescued')))
})

test(
  'a declared volume is kept, and not shared, under the state class none',
  options,
  async (t) => {
    const ota = { state: { class: 'none' }, handover: { ...base.handover, class: 'overlap' } }
    const node = await openNode(t, { a: ota, b: ota })
    await node.install('a')
    await node.restart()
    await node.install('b')
    t.alike([await node.get('/log'), node.daemon().state?.handover], ['a\na\nb\n', 'exclusive'])
  }
)

test('restarts do not displace the largest rescue, and their number is bounded', async (t) => {
  const container = { home: await t.tmp(), name: 'a' }
  for (const records of ['all the records', ...Array.from({ length: 12 }, (_, n) => `${n % 10}`)]) {
    writeFiles(join(writableFolder(container.home), 'a', 'upper'), { 'srv/records': records })
    await markForRescue(container, 'release')
    await rescueFiles(container)
  }
  const paths = await unkeptFiles(container.home, 99)
  const kept = paths.map((path) => fs.readFileSync(path, 'utf8'))
  t.alike([kept.length, kept[0], kept.at(-1)], [8, 'all the records', '1'])
  t.ok(paths.every((path) => relative(container.home, path).startsWith('rescued/')))
})
