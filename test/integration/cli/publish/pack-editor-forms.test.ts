// Inputs that are normalised while packing, refused, or kept from older nodes.
import { execFileSync } from 'node:child_process'
import { chmodSync, cpSync, existsSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import test from 'brittle'
import { plainOtaJson } from '../../../../lib/core/artifact/plain-ota-json.ts'
import { fromText } from '../../../../lib/core/base/bytes.ts'
import { packBuilt } from '../../../../lib/host/builder/build.ts'
import { encodeSourceFile } from '../../../../lib/publisher/home/source-cache.ts'
import { openContext } from '../../../../lib/publisher/open-context.ts'
import { requireAuthority } from '../../../../lib/publisher/trust-store.ts'
import { admittedReleases } from '../../../../lib/core/trust/state/release-order.ts'
import { disk, noise, writeTree } from '../../../support/core/artifact/trees.ts'
import {
  InProcessCli,
  InProcessSigners,
  useFastKeyDerivation
} from '../../../support/cli/in-process-cli.ts'

useFastKeyDerivation()

const slow = { timeout: 180_000 }
const release = ['release', 'file:build', '--alone', '-y']
const pack = ['pack', 'file:build', '-o', 'file:r.pack']

async function requiredDaemon(signers: InProcessSigners, channel = 'stable') {
  const { trustState } = await requireAuthority(openContext(signers.person('a').home, {}))
  return admittedReleases(trustState, channel)[0]?.body.policy.targeting.requires.daemon
}

test('comments and links are normalised at every step', slow, async (t) => {
  const signers = await InProcessSigners.solo(t)
  writeFileSync(signers.file('build/data'), noise(60_000))
  await signers.must('a', ...release)
  signers.writeBuild('build', '1.0.1')
  const path = signers.file('build/ota.json')
  const edited = `// note\n{ "$schema": "a", ${readFileSync(path, 'utf8').slice(1, -1)}, }`
  writeFileSync(path, edited)
  writeFileSync(signers.file('build/data'), 'x', { flag: 'a' })
  symlinkSync('./main.js', signers.file('build/link'))
  const { stdout, stderr } = await signers.run('a', ...pack)
  t.ok(/\(patch/.test(stdout) && !stderr.includes('needs Upswell'), stdout + stderr)
  await signers.must('a', 'propose', 'file:r.pack', '-o', 'file:r.req')
  cpSync(signers.file('build'), signers.file('mine'), { recursive: true, verbatimSymlinks: true })
  await signers.must('a', 'sign', 'file:r.req', '--build', 'file:mine', '-o', 'file:r.sig')
  await signers.must('a', 'commit', 'file:r.req', 'file:r.sig', '--alone')
  t.is(await requiredDaemon(signers), '0.32.0')
  t.is(readFileSync(path, 'utf8'), edited, 'the folder is not changed')
})

test('the short form is written out at every step, for nodes of any version', slow, async (t) => {
  const signers = await InProcessSigners.solo(t)
  writeFileSync(signers.file('build/data'), noise(60_000))
  await signers.must('a', ...release)
  const short = '{ "name": "app", "start": ["node", "main.js"], "health": "/up" }\n'
  writeFileSync(signers.file('build/ota.json'), short)
  const { stdout, stderr } = await signers.run('a', ...pack)
  t.ok(/\(patch/.test(stdout) && !stderr.includes('needs Upswell'), stdout + stderr)
  await signers.must('a', 'propose', 'file:r.pack', '-o', 'file:r.req')
  cpSync(signers.file('build'), signers.file('mine'), { recursive: true })
  writeFileSync(signers.file('mine/ota.json'), short.replace('\n', '\r\n'))
  await signers.must('a', 'sign', 'file:r.req', '--build', 'file:mine', '-o', 'file:r.sig')
  await signers.must('a', 'commit', 'file:r.req', 'file:r.sig', '--alone')
  t.is(await requiredDaemon(signers), '0.32.0')
  t.is(readFileSync(signers.file('build/ota.json'), 'utf8'), short, 'the folder is not changed')
  const built = await packBuilt(disk, signers.file('mine'), '')
  writeFileSync(signers.file('mine/ota.json'), plainOtaJson(fromText(short)))
  t.alike((await packBuilt(disk, signers.file('mine'), '')).treeDigest, built.treeDigest)
})

test('the release that first leaves older nodes out says so, once', slow, async (t) => {
  const signers = await InProcessSigners.solo(t)
  const isWarned = async (version: string, fields = {}): Promise<boolean> => {
    signers.writeBuild('build', version, fields)
    const { stdout } = await signers.run('a', ...release)
    return stdout.includes('or newer; older nodes keep their release')
  }
  t.absent(await isWarned('1.0.0', { requires: { daemon: '0.2' } }))
  t.is(await requiredDaemon(signers), '0.2')
  t.ok(await isWarned('1.1.0'))
  t.absent(await isWarned('1.2.0'))
  await signers.must('a', 'promote', 'stable', '--to', 'lts', '--alone')
  t.is(await requiredDaemon(signers, 'lts'), '0.32.0')
})

test('all refused paths are reported at once', slow, async (t) => {
  const signers = await InProcessSigners.solo(t)
  await writeTree(signers.file('build'), {
    'a:b/1': '',
    'a:b/2': '',
    'lib/aux.js': '',
    'Main.js': '',
    out: { link: '/' },
    broken: { link: 'missing' },
    setid: ''
  })
  const refused = async (): Promise<string[]> => {
    const { exit, stderr } = await signers.run('a', ...pack)
    t.is(exit, 15)
    return [...stderr.matchAll(/^ {2}"([^"]+)"/gm)].map(([, path = '']) => path).toSorted()
  }
  const paths = ['a:b', 'broken', 'lib/aux.js', 'main.js', 'out']
  t.alike(await refused(), paths)
  chmodSync(signers.file('build/setid'), 0o4755)
  execFileSync('mkfifo', [signers.file('build/pipe')])
  t.alike(await refused(), [...paths, 'pipe', 'setid'])
})

test('release suggests an ota.json beside a single program', slow, async (t) => {
  const signers = await InProcessSigners.solo(t)
  await writeTree(signers.file('out'), {
    'relay-1.2-linux': '#!/bin/sh\nserve $PORT',
    'a.bin': 'a'
  })
  const suggestion = async (name: string) => {
    const { exit, stdout } = await signers.run('a', 'release', `file:out/${name}`, '--alone', '-y')
    t.is(exit, 2)
    return stdout
  }
  const text = await suggestion('relay-1.2-linux')
  t.ok(text.includes('"name": "relay"') && text.includes('["./relay-1.2-linux"]'), text)
  t.absent((await suggestion('a.bin')).includes('"start": ['), 'other files are data')
  const terminal = new InProcessCli(signers.person('a').home, 'y')
  await terminal.run('release', signers.file('out/a.bin'), '--alone')
  t.ok(existsSync(signers.file('out/ota.json')))
})

test('shared folders leave older nodes out only if they build the source', slow, async (t) => {
  const signers = await InProcessSigners.solo(t)
  const ota = { name: 'app', start: ['app'], health: '/', handover: { sharedFolders: ['/srv/a'] } }
  writeFileSync(signers.file('build/ota.json'), JSON.stringify(ota))
  await signers.must('a', ...pack)
  const id = new Uint8Array(32).fill(1)
  const hashes = { bundleHash: id, listingHash: id, recipeHash: id }
  const source = { core: { key: id, blocks: 1, bytes: 1 }, commit: 'a', toolchain: 'a', ...hashes }
  writeFileSync(signers.file('r.source'), encodeSourceFile(source))
  for (const more of [[], ['file:r.source']]) {
    await signers.must('a', 'propose', 'file:r.pack', ...more, '-o', `file:${more.length}.req`)
    const { stdout } = await signers.run('a', 'review', `file:${more.length}.req`)
    t.is(stdout.includes('sharedFolders needs Upswell 0.35.0'), more.length > 0, stdout)
  }
})
