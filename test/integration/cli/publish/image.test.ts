/** `release`, `pack`, `sign` and the API with a container image. */
import { execFileSync } from 'node:child_process'
import * as fs from 'node:fs'
import { createServer } from 'node:http'
import { gzipSync } from 'node:zlib'
import test, { type TestContext } from 'brittle'
import { viewInput } from '../../../../lib/core/artifact/input-view.ts'
import { plainOtaJson } from '../../../../lib/core/artifact/plain-ota-json.ts'
import { scanTree } from '../../../../lib/core/artifact/scan.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { createPublisher } from '../../../../lib/publisher/api/publisher.ts'
import {
  InProcessSigners,
  loopback,
  useFastKeyDerivation
} from '../../../support/cli/in-process-cli.ts'
import {
  app,
  archiveOf,
  imageOtaJson,
  Layout,
  layoutOf,
  legacyArchive,
  tarOf,
  writeFolder,
  type Member,
  type SyntheticImage
} from '../../../support/host/images/synthetic.ts'
import { listenOnFreePort } from '../../../support/ports.ts'

useFastKeyDerivation()
const slow = { timeout: 120_000 }

const base = tarOf([
  app,
  { name: 'etc/a:b', text: 'a'.repeat(300_000), uid: 7 },
  { name: 'bin/su', mode: 0o4755 }
])
const empty = tarOf([])
const image: SyntheticImage = {
  layers: [base, empty, tarOf([{ name: 'page', text: 'one' }]), empty]
}
const withFiles = (...members: Member[]): SyntheticImage => ({ layers: [base, tarOf(members)] })

/** The commands run in the shared folder, which has an `ota.json` unless that is null. */
async function workspace(
  t: TestContext,
  otaJson: object | null = imageOtaJson
): Promise<InProcessSigners> {
  const team = new InProcessSigners(await t.tmp())
  const cwd = process.cwd()
  process.chdir(team.folder)
  t.teardown(() => process.chdir(cwd))
  if (otaJson !== null) fs.writeFileSync('ota.json', JSON.stringify(otaJson))
  return team
}

const filter = (program: string) => (input: Buffer) => execFileSync(program, ['-c'], { input })

/** Several frames with a skippable one between them, as in `zstd:chunked`. */
function zstdFrames(tar: Buffer): Buffer {
  const parts = [tar.subarray(0, 700), tar.subarray(700)].map(filter('zstd'))
  return Buffer.concat(parts.flatMap((part) => [part, Buffer.from('502a4d1802000000abcd', 'hex')]))
}

async function pack(team: InProcessSigners, ...args: string[]) {
  return await team.must('a', 'pack', ...args, '--no-patches')
}

test('a short ota.json packs like its full form, also through the API', slow, async (t) => {
  const short = { name: 'web', image: {}, health: '/' }
  const team = await workspace(t, short)
  writeFolder('oci', layoutOf(image))
  await team.must('a', 'init', '--name', 'web', ...loopback)
  const publisher = createPublisher({ home: team.person('a').home, network: false })
  const request = await publisher.propose(await publisher.pack('oci'))
  const signature = await publisher.sign(request, { passphrase: team.person('a').passphrase })
  await publisher.commit(request, [signature])
  const { treeDigest } = await pack(team, 'oci')
  fs.writeFileSync('ota.json', plainOtaJson(fs.readFileSync('ota.json')))
  t.is((await pack(team, 'oci'))['treeDigest'], String(treeDigest))
  t.is((await team.must('a', 'release', 'oci', '--alone'))['published'], false, 'it is unchanged')
})

test('the short form hands over exclusively if the image declares a volume', slow, async (t) => {
  const team = await workspace(t, { name: 'web', image: {}, health: '/' })
  writeFolder('oci', layoutOf({ ...image, config: { Cmd: ['/app'], Volumes: { '/data': {} } } }))
  await team.must('a', 'init', '--name', 'web', ...loopback)
  const { treeDigest } = await pack(team, 'oci')
  const { stdout } = await team.run('a', 'release', 'oci', '--alone', '--dry-run')
  t.ok(/handover +the versions overlap if .* SQLite databases; otherwise/.test(stdout), stdout)
  const full = String(Buffer.from(plainOtaJson(fs.readFileSync('ota.json'))))
  fs.writeFileSync('ota.json', full.replaceAll('overlap', 'exclusive'))
  t.is((await pack(team, 'oci'))['treeDigest'], String(treeDigest), 'older nodes do so too')
})

test('every form of an image has one digest', slow, async (t) => {
  const team = await workspace(t)
  const legacy = legacyArchive(image, 'acme/web:1.0')
  const archives = {
    'oci.tar': archiveOf(layoutOf(image), './'),
    'wrapped.tgz': gzipSync(archiveOf(layoutOf(image), 'image/')),
    legacy,
    'legacy.tar.gz': gzipSync(legacy),
    'legacy.tar.zst': filter('zstd')(legacy),
    'long.tar.zst': execFileSync('zstd', ['-c', '--long=30'], { input: legacy }),
    'legacy.tar.xz': filter('xz')(legacy)
  }
  for (const [name, bytes] of Object.entries(archives)) fs.writeFileSync(name, bytes)
  writeFolder('gzip', layoutOf(image))
  writeFolder('zstd', layoutOf(image, zstdFrames))
  writeFolder(
    'plain',
    layoutOf(image, (tar) => tar)
  )
  const { treeDigest, platform, dropped } = await pack(team, 'gzip')
  t.alike([platform, dropped], ['linux-x64', { setId: ['/bin/su'] }])
  const { folder } = JSON.parse(fs.readFileSync('web-linux-x64.pack', 'utf8')) as { folder: string }
  const onWindows = await viewInput(realDisk({ platform: 'win32' }), folder)
  t.alike(await scanTree(onWindows.disk, folder), await scanTree(realDisk(), folder), 'on Windows')
  const others = [
    'zstd',
    'plain/',
    'oci:gzip:latest',
    'docker-archive:legacy:acme/web:1.0',
    'legacy:1.0'
  ]
  for (const input of [...others, ...Object.keys(archives)]) {
    t.is(
      (await team.must(input.replaceAll(/\W/g, ''), 'pack', input, '--no-patches'))['treeDigest'],
      treeDigest,
      input
    )
  }
})

test('a damaged image is refused, also if its layers were seen before', slow, async (t) => {
  const team = await workspace(t)
  const files = layoutOf(image)
  await pack(team, writeFolder('good', files))
  const blobs = [...files].filter(([name]) => name.startsWith('blobs'))
  for (const [name, bytes] of blobs) {
    writeFolder('bad', new Map([...files, [name, Buffer.concat([bytes, Buffer.from(' ')])]]))
    t.ok(/does not match its digest/.test((await team.run('a', 'pack', 'bad')).stderr), name)
  }
  const legacy = legacyArchive(image, 'web:1')
  const cases: [Buffer, RegExp][] = [
    [
      Buffer.from(legacy.toString('latin1').replace('aaaa', 'bbbb'), 'latin1'),
      /layer 1 of 4: its content does not match/
    ],
    [legacy.subarray(0, 9_000), /bad.tar: the tar data ends too early/],
    [gzipSync(legacy).subarray(0, -200), /gzip data is damaged/],
    [archiveOf(new Map([...files].filter(([, bytes]) => bytes[0] !== 0x1f))), /is missing/],
    [archiveOf(layoutOf({ ...image, config: { Cmd: 'sh' } })), /has no valid "config.Cmd"/],
    [archiveOf(layoutOf({ ...image, config: { Cmd: ['nope'] } })), /has no program "nope"/],
    [archiveOf(layoutOf({ ...image, config: { Cmd: ['/page'] } })), /is not executable/],
    [archiveOf(layoutOf({ ...image, config: {} })), /has no command/],
    [archiveOf(layoutOf(withFiles({ ...app, text: '#!/bin/sh\r\n' }))), /Windows line endings/],
    [tarOf([app]), /the input is not an image/]
  ]
  for (const [bytes, message] of cases) {
    fs.writeFileSync('bad.tar', bytes)
    const { exit, stderr } = await team.run('a', 'pack', 'bad.tar')
    t.ok(exit === 15 && message.test(stderr), stderr)
  }
  t.alike(fs.readdirSync('home-a/work'), [])
})

test('a tag selects one of several images', slow, async (t) => {
  const team = await workspace(t)
  const layout = new Layout()
  layout.tag('v1', layout.image(image)).tag('v2', layout.image(withFiles()))
  writeFolder('two', layout.files)
  t.ok(/several images\n.*two:TAG; it has v1, v2/.test((await team.run('a', 'pack', 'two')).stderr))
  t.ok(/no image tagged "v3"/.test((await team.run('a', 'pack', 'two:v3')).stderr))
  t.not((await pack(team, 'two:v1'))['treeDigest'], (await pack(team, 'two:v2'))['treeDigest'])
  const same = new Layout()
  writeFolder('same', same.tag('a', same.image(image)).tag('b', same.image(image)).files)
  t.is((await pack(team, 'same'))['treeDigest'], (await pack(team, 'two:v1'))['treeDigest'])
  t.ok(
    /docker-daemon:web:1/.test((await team.run('a', 'pack', 'web:1')).stderr),
    'no registry is guessed'
  )
  t.ok(
    /cannot change an image/.test((await team.run('a', 'pack', 'same', '--exclude', 'a')).stderr)
  )
})

function multiPlatform(layout: Layout) {
  const builds = ['amd64', 'arm64', 's390x'].map((architecture) =>
    layout.image({ ...withFiles({ name: architecture }), architecture })
  )
  const attestation = {
    ...layout.image({ layers: [Buffer.from('{}')] }),
    platform: { os: 'unknown', architecture: 'unknown' }
  }
  return layout.index([...builds, attestation])
}

test('a multi-platform image is one release, which a signer reproduces', slow, async (t) => {
  const team = await workspace(t)
  await team.createNetwork(
    ['a', 'b'],
    '--root',
    '2',
    '--release',
    '2',
    '--builder',
    'acme=file:a.card'
  )
  const layout = new Layout()
  writeFolder('multi', layout.tag('1.4', multiPlatform(layout)).files)
  const { exit, stdout, stderr } = await team.run(
    'a',
    'release',
    'multi',
    '--alone',
    '-y',
    '-o',
    'r.req'
  )
  t.is(exit, 10, stderr)
  t.ok(/"1.4"[^]*platform +linux-x64[^]*runs +\/app[^]*platform +linux-arm64/.test(stdout), stdout)
  t.ok(
    /nodes cannot run linux\/s390x/.test(stderr) && /set-id bits.*\/bin\/su/.test(stderr),
    stderr
  )

  fs.writeFileSync('own.tar', archiveOf(layout.files))
  const { artifacts } = await team.must('b', 'review', 'r.req', '--build', 'own.tar')
  t.alike(
    (artifacts as { built: boolean }[]).map(({ built }) => built),
    [true, true]
  )
  writeFolder('other', layoutOf(withFiles({ name: 'amd64', uid: 1 })))
  t.is((await team.run('b', 'sign', 'r.req', '--build', 'other', '-y')).exit, 15, 'an owner counts')
  await team.must('b', 'sign', 'r.req', '--build', 'own.tar', '-o', 'r.b.sig')
  t.is((await team.must('a', 'release', 'multi', 'r.b.sig', '--alone'))['published'], true)
  const attest = ['attest', '1.4', '--alone', '-y', '--build']
  t.is((await team.run('a', ...attest, 'other')).exit, 15)
  t.is((await team.run('a', ...attest, 'own.tar')).exit, 0)

  await pack(team, 'multi')
  await team.must('a', 'propose', 'web.pack', '-o', 'p.req')
  t.is(((await team.must('a', 'review', 'p.req'))['artifacts'] as unknown[]).length, 2)
  t.is((await pack(team, 'multi', '--platform', 'linux/arm64'))['platform'], 'linux-arm64')
  const packed = await createPublisher({ home: 'home-a', network: false }).pack('multi', {
    patchFrom: false
  })
  t.alike([packed.platform, packed.others?.[0]?.platform], ['linux-x64', 'linux-arm64'])
  writeFolder('foreign', layoutOf({ ...image, architecture: 's390x' }))
  t.ok(/is for linux\/s390x, not for/.test((await team.run('a', 'pack', 'foreign')).stderr))
})

test(
  "the review shows the image's own paths and settings, and only its own secrets",
  slow,
  async (t) => {
    const team = await workspace(t)
    await team.createNetwork(['a'])
    const stock = [
      'usr/share/dns/root.key',
      'etc/ssl/private/ssl-cert-snakeoil.key',
      'usr/local/bundle/x/.git/HEAD'
    ].map((name) => ({ name }))
    const release = async (next: SyntheticImage, ...flags: string[]) =>
      await team.run(
        'a',
        'release',
        writeFolder('image', layoutOf(next)),
        '--alone',
        '-y',
        ...flags
      )
    t.is((await release(withFiles(...stock))).exit, 0)
    const changed = withFiles(
      ...stock,
      { ...app, uid: 33, mode: 0o700 },
      { name: 'l:nk', symlink: '/app' },
      { name: 'rails/config/master.key' }
    )
    const next = {
      ...changed,
      config: { Cmd: ['/app', '-v'], User: 'web', Volumes: { '/data/': {} } }
    }
    const refused = await release(next)
    t.ok(
      /secrets: \/rails\/config\/master.key \(private key\)\n.*\.dockerignore/.test(refused.stderr),
      refused.stderr
    )
    const { stdout, stderr } = await release(next, '--allow-secret', '/rails/config')
    for (const text of [
      '~ /app  may be run, mode 700, owner 33:33',
      '+ /l:nk  link to /app',
      'cmd: /app -v, was /app',
      'a container as web'
    ]) {
      t.ok(stdout.includes(text), text)
    }
    t.ok(/volumes are reset at each start: \/data/.test(stderr))
  }
)

test('ota.json is suggested from the image', slow, async (t) => {
  const team = await workspace(t, null)
  await team.createNetwork(['a'])
  const suggest = async (config: object): Promise<Record<string, unknown>> => {
    fs.writeFileSync(
      'saved.tar',
      legacyArchive({ ...image, config: { Cmd: ['/app'], ...config } }, 'registry.test/acme/Shop:2')
    )
    const { lines } = await team.run('a', 'release', 'saved.tar', '--alone', '--json')
    return JSON.parse(String(lines[0]?.data['text'])) as Record<string, unknown>
  }
  const redis = await suggest({
    ExposedPorts: { '6379/tcp': {}, '53/udp': {} },
    Volumes: { '/data': {} },
    Healthcheck: { Test: ['CMD-SHELL', 'ping ${HOST}'] }
  })
  t.alike(redis, {
    ota: 1,
    name: 'shop',
    image: { isolated: true, volumes: ['/data'] },
    listen: [{ name: 'main', default: '127.0.0.1:6379', containerPort: 6379 }],
    handover: { class: 'exclusive', 'x-upswell-default': 'exclusive', proxy: 'bytes' },
    health: { probe: { command: ['/bin/sh', '-c', 'ping ${HOST}'] }, timeout: 30 },
    state: { class: 'external' }
  })
  const timing = { Interval: 10e9, Timeout: 20e9, StartPeriod: 15e9, Retries: 4 }
  const slowCheck = await suggest({ Healthcheck: { Test: ['CMD', '/app'], ...timing } })
  t.alike(slowCheck['health'], {
    probe: { command: ['/app'] },
    timeout: 20,
    interval: 10,
    badFor: 30
  })
  t.is(slowCheck['startTimeout'], 135)
  const rails = await suggest({
    Cmd: ['./bin/thrust', './bin/rails', 'server'],
    ExposedPorts: { '80/tcp': {} }
  })
  t.alike(rails['handover'], { class: 'overlap', 'x-upswell-default': 'overlap', proxy: 'hold' })
  t.ok(JSON.stringify(rails['health']).includes('http:/up'))
  t.is((await suggest({ Healthcheck: { Test: ['CMD-SHELL', 'a\nb'] } }))['health'], undefined)
  fs.writeFileSync('ota.json', JSON.stringify(redis))
  t.is((await team.must('a', 'release', 'saved.tar', '--alone'))['label'], '2')
})

test('ota.json is found inside, beside, or in the current folder', slow, async (t) => {
  const team = await workspace(t)
  writeFolder('out/image', layoutOf(image))
  for (const [folder, name] of [
    ['.', 'cwd'],
    ['out', 'beside'],
    ['out/image', 'inside']
  ]) {
    fs.writeFileSync(`${folder}/ota.json`, JSON.stringify({ ...imageOtaJson, name }))
    t.is((await pack(team, 'out/image'))['pack'], `${name}-linux-x64.pack`)
  }
  fs.writeFileSync('out/image/ota.json', '{ "ota": 1, "name": "blobs" }')
  const { stdout, stderr } = await team.run('a', 'pack', 'out/image', '--no-patches')
  t.ok(
    / any /.test(stdout) && /published as they are/.test(stderr),
    'without "image", it stays data'
  )
})

test(
  'skopeo pulls the platforms of nodes from a registry, and each layer once',
  slow,
  async (t) => {
    const team = await workspace(t)
    const layout = new Layout('docker')
    const index = multiPlatform(layout)
    const layers: string[] = []
    const server = createServer(({ url = '' }, response) => {
      const [, kind, name = ''] = /^\/v2\/acme\/web\/(manifests|blobs)\/(.+)/.exec(url) ?? []
      const bytes = layout.files.get(
        `blobs/${(name === '1.4' ? index.digest : name).replace(':', '/')}`
      )
      if (bytes?.[0] === 0x1f) layers.push(name)
      if (bytes && kind === 'manifests')
        response.setHeader('content-type', (JSON.parse(String(bytes)) as typeof index).mediaType)
      response.writeHead(bytes || url === '/v2/' ? 200 : 404).end(bytes)
    })
    const port = await listenOnFreePort(server)
    t.teardown(() => void server.close())
    const name = `127.0.0.1:${port}/acme/web`
    const digests = async (input: string) =>
      ((await pack(team, input))['platforms'] as { treeDigest: string }[]).map(
        ({ treeDigest }) => treeDigest
      )
    const expected = await digests(writeFolder('local', layout.tag('1.4', index).files))
    t.alike(await digests(`${name}:1.4`), expected)
    t.alike(await digests(`docker://${name}:1.4@${index.digest}`), expected)
    t.is(layers.length, 3, 'the base layer and one for each platform')
    const cache = `${team.person('a').home}/layers`
    for (const folder of fs.readdirSync(cache)) {
      const blobs = `${cache}/${folder}/blobs/sha256`
      if (!fs.existsSync(blobs)) fs.rmSync(`${cache}/${folder}`, { recursive: true })
      else for (const blob of fs.readdirSync(blobs)) fs.writeFileSync(`${blobs}/${blob}`, 'damaged')
    }
    t.alike(await digests(`${name}:1.4`), expected, 'damaged downloads are replaced')
    t.ok(/skopeo cannot fetch the image/.test((await team.run('a', 'pack', `${name}:none`)).stderr))

    const path = process.env['PATH']
    t.teardown(() => void (process.env['PATH'] = path))
    process.env['PATH'] = team.file('bin')
    for (const input of [`${name}:1.4`, 'docker-daemon:web']) {
      t.ok(
        /skopeo is needed.*\n.*docker save/.test((await team.run('a', 'pack', input)).stderr),
        input
      )
    }
    fs.writeFileSync('saved.tar', legacyArchive(image, 'web:latest'))
    fs.mkdirSync('bin')
    fs.writeFileSync(
      'bin/docker',
      '#!/bin/sh\n[ "$1 $5" = "save web:latest" ] && /bin/cp saved.tar "$3"\n',
      { mode: 0o755 }
    )
    t.is(
      (await pack(team, 'docker-daemon:web'))['treeDigest'],
      (await pack(team, 'saved.tar'))['treeDigest']
    )
  }
)
