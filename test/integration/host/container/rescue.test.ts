/** What a container writes outside its volumes. */
import * as fs from 'node:fs'
import { join, relative } from 'node:path'
import test from 'brittle'
import { GIB } from '../../../../lib/core/base/units.ts'
import { writableFolder } from '../../../../lib/host/container/job.ts'
import {
  findRescued,
  markForRescue,
  rescueFiles,
  unkeptFiles
} from '../../../../lib/host/container/rescue.ts'
import { checkRoomForVolumes } from '../../../../lib/host/container/volumes.ts'
import { base, openNode, sh } from '../../../support/host/container-node.ts'
import { cannotRunContainers as skip } from '../../../support/host/image-tree.ts'
import { writeFiles } from '../../../support/host/images/layout.ts'

const options = { skip, timeout: 180_000 }
const image = { user: 'root' }
const serving = (script: string, folder = '/data'): readonly string[] =>
  sh(`${script}; exec httpd -f -p 127.0.0.1:$PORT -h ${folder}`)
const writing = (files: string): string =>
  `cd /; for f in ${files}; do mkdir -p $(dirname $f); echo x > $f; done`

/** By path, the content of each rescued copy, oldest first. */
function readRescued(home: string): ReadonlyMap<string, readonly string[]> {
  const cwd = join(home, 'rescued')
  const files = fs
    .globSync('*/**', { cwd })
    .filter((path) => fs.lstatSync(join(cwd, path)).isFile())
  const byPath = Map.groupBy(files.toSorted(), (path) => path.slice(path.indexOf('/') + 1))
  const read = (path: string): string => fs.readFileSync(join(cwd, path), 'utf8')
  return new Map([...byPath].map(([path, copies]) => [path, copies.map(read)]))
}

async function stopWith(home: string, files: Readonly<Record<string, string>>): Promise<void> {
  writeFiles(join(writableFolder(home), 'a', 'upper'), files)
  await markForRescue({ home, name: 'a' }, 'release')
  await rescueFiles({ home, name: 'a' })
}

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
  const scratch = writing('tmp/a run/a var/cache/a var/log/a app/__pycache__/a root/.npm/_logs/a')
  const ofImage = 'chown -R 7 /bin; rm /bin/vi; mv /etc/group /moved; touch /moved'
  const guessed = 'app/orders.log app/db.cache app/log/events etc/app/secret.key'
  const node = await openNode(t, {
    a: { image, start: serving(`${scratch}; ${ofImage}`) },
    b: { image, start: serving(`${scratch}; ${ofImage}; ${writing(guessed)}`) }
  })
  for (const letter of ['a', 'b']) {
    await node.install(letter)
    t.alike(await unkeptFiles(node.home, 9), [])
    t.absent(fs.existsSync(join(node.home, 'rescued')))
    await node.restart()
  }
  t.alike(await unkeptFiles(node.home, 9), [])
  const rescued = readRescued(node.home)
  for (const path of guessed.split(' ')) t.alike(rescued.get(path), ['x\n'], `${path} is kept`)
  t.absent(rescued.has('moved') || rescued.has('bin/busybox'), 'no entry without its data')
})

test(
  'a file with the size and an older time than that of the image is kept',
  options,
  async (t) => {
    const change =
      'cd /etc; tr a b < group > /tmp/g; cat /tmp/g > group; touch -t 200001010000 group'
    const node = await openNode(t, { a: { image, start: serving(change) } })
    await node.install('a')
    await node.restart()
    t.ok(readRescued(node.home).get('etc/group')?.[0]?.includes('extrb'))
  }
)

const withDb = { image: { ...image, volumes: ['/srv/db'] }, start: serving('true', '/srv/db') }
const writesDb = { image, start: serving('mkdir -p /srv/db; cd /srv/db; echo one > log') }

test('a volume takes over rescued files without copying them', options, async (t) => {
  const node = await openNode(t, { a: writesDb, b: withDb })
  await node.install('a')
  const { ino } = fs.statSync(join(writableFolder(node.home), 'a/upper/srv/db/log'))
  t.is(await node.install('b'), 'installed')
  const taken = fs.statSync(join(node.home, 'state/live/image-volumes/srv/db/log'))
  t.alike([await node.get('/log'), taken.ino, taken.nlink], ['one\n', ino, 1])
})

test('a release command does not leave the app without its files', options, async (t) => {
  const release = { run: sh('echo empty > /srv/db/log; echo x > /srv/db/log-wal') }
  const node = await openNode(t, { a: writesDb, b: { ...withDb, release } })
  await node.install('a')
  t.is(await node.install('b'), 'installed')
  const volumes = join(node.home, 'state/live/image-volumes')
  t.alike([await node.get('/log'), fs.readdirSync(join(volumes, 'srv/db'))], ['one\n', ['log']])
  t.is(fs.globSync('upswell/replaced-db-*/log-wal', { cwd: volumes }).length, 1)
  await node.restart()
  t.is(await node.get('/log'), 'one\n')
})

test('files that do not fit on the disk of the state are refused ahead', async (t) => {
  const container = { home: await t.tmp(), name: 'a' }
  const check = async () => await checkRoomForVolumes(container.home, '/proc', ['/srv/db'])
  await check()
  writeFiles(join(writableFolder(container.home), 'a', 'upper'), { 'srv/db/records': 'one' })
  await markForRescue(container, 'release')
  await t.exception(check, /needs 67.1 MB of free disk/)
  await checkRoomForVolumes(container.home, container.home, ['/srv/db'])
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

test('restarts displace neither the largest copy of a path nor its only one', async (t) => {
  const home = await t.tmp()
  await stopWith(home, { 'srv/once.log': '1' })
  await stopWith(home, { 'srv/records': 'all the records' })
  for (let start = 0; start < 12; start++)
    await stopWith(home, { 'srv/records': `${start % 10}`, [`srv/logs/${start}`]: 'x' })
  const rescued = readRescued(home)
  t.alike(rescued.get('srv/once.log'), ['1'])
  t.alike(rescued.get('srv/records'), ['all the records', '0', '7', '8', '9', '0', '1'])
  const paths = await unkeptFiles(home, 99)
  t.ok(paths.length === 7 && paths.every((path) => relative(home, path).startsWith('rescued/')))
})

test('a volume takes the newest data, not a later log beside it', async (t) => {
  const home = await t.tmp()
  await stopWith(home, { 'srv/db/records': 'one' })
  await stopWith(home, { 'srv/db/worker.log': 'started' })
  t.alike(fs.readdirSync(String(await findRescued(home, '/srv/db'))), ['records'])
})

test('rescues that raise no alarm are named once they take much space', async (t) => {
  const home = await t.tmp()
  for (const day of [1, 2, 3]) await stopWith(home, { [`app/day-${day}.log`]: 'x' })
  t.alike(await unkeptFiles(home, 9), [])
  const [log = ''] = fs.globSync(join(home, 'rescued/*/app/day-1.log'))
  fs.truncateSync(log, 2 * GIB)
  t.alike(await unkeptFiles(home, 9), [join(home, 'rescued')])
})
