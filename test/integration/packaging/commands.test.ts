// What can be checked without building a package. `npm run suite -- packages` installs real ones.
import test, { type TestContext } from 'brittle'
import { execFileSync, spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { mkdirSync, symlinkSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { bundledMarker } from '../../../lib/host/sandbox/jail/app-node.ts'
import { systemPath } from '../../../lib/host/sandbox/jail/system-mounts.ts'
import { write } from '../../../scripts/package/files.ts'
import { fetchNode, ltsMajor, supportWarning, versionOf } from '../../../scripts/package/runtime.ts'
import { commandScript, isShipped } from '../../../scripts/package/tree.ts'
import { distPath } from '../../support/paths.ts'
import { listenOnFreePort } from '../../support/ports.ts'

/** Runs the installed command, through a link, on a made-up machine. */
async function runCommand(t: TestContext, { machine = 'x86_64', libc = '', loader = '/bin/sh' }) {
  const root = await t.tmp()
  const tree = join(root, 'bin', 'my apps')
  const script = commandScript({ name: 'x64', machine: 'x86_64', loader })
  write(join(tree, 'bin/ota-node'), script, 0o755)
  write(join(tree, 'runtime/bin/node'), '#!/bin/sh\nprintf "%s\\n" "$@"\n', 0o755)
  write(join(root, 'path/uname'), `#!/bin/sh\necho ${machine}\n`, 0o755)
  write(join(root, 'path/getconf'), `#!/bin/sh\n[ -n '${libc}' ] && echo ${libc}\n`, 0o755)
  symlinkSync(join(tree, 'bin/ota-node'), join(root, 'link'))
  const env = { PATH: `${join(root, 'path')}:${systemPath}` }
  return { tree, ...spawnSync(join(root, 'link'), ['status', 'a b'], { env, encoding: 'utf8' }) }
}

test('the installed command starts its script on the bundled Node', async (t) => {
  for (const libc of ['glibc 2.34', 'glibc 2.41.9000']) {
    const { tree, stdout } = await runCommand(t, { libc })
    t.is(stdout, `--\n${tree}/dist/bin/ota-node.js\nstatus\na b\n`)
  }
})

test('the installed command names what is wrong with a machine', async (t) => {
  const cases = [
    [{ libc: 'glibc 2.31' }, /needs glibc 2\.34 or newer, but this machine has glibc 2\.31/],
    [{ libc: 'glibc 2.4' }, /has glibc 2\.4\n/],
    [{ libc: '' }, /musl is not supported/],
    [{ libc: 'glibc 2.36', machine: 'aarch64', loader: '/none' }, /for x64, but .* is aarch64/]
  ] as const
  for (const [machine, message] of cases) {
    const { status, stdout, stderr } = await runCommand(t, machine)
    t.alike([status, stdout], [2, ''])
    t.ok(message.test(stderr) && stderr.includes('hint: '), stderr)
  }
})

test('packages have the addons of one platform, and no sources or maps', (t) => {
  const shipped = ['index.js', 'LICENSE.md', 'prebuilds/linux-arm64/a.node', 'linux_arm64/a.node']
  const others = ['a.js.map', 'a.d.ts', 'binding.cc', 'README.md', 'musl_arm64/a.node']
  const prebuilds = ['linux-x64/a.node', 'darwin-arm64/a.node', 'linux-arm64/a.bare']
  const all = [...shipped, ...others, ...prebuilds.map((name) => `prebuilds/${name}`)]
  t.alike(
    all.filter((name) => isShipped(`node_modules/a/${name}`, 'arm64')),
    shipped
  )
})

test("a bundled Node comes last on an app's search path, and any other first", async (t) => {
  const prefix = await t.tmp()
  mkdirSync(join(prefix, 'bin'))
  const script = `process.execPath = ${JSON.stringify(join(prefix, 'bin/node'))}
    import(${JSON.stringify(distPath('lib/host/sandbox/jail/app-node.js'))})
      .then(({ appPath }) => process.stdout.write(appPath('/own')))`
  const path = (): string => execFileSync(process.execPath, ['-e', script], { encoding: 'utf8' })
  t.is(path(), `/own:${systemPath}`)
  write(join(prefix, bundledMarker), '')
  t.is(path(), `${systemPath}:/own`)
})

test('Node is downloaded only with the listed checksum, and an old one is named', async (t) => {
  const root = await t.tmp()
  write(join(root, 'node/bin/node'), `#!/bin/sh\necho v${ltsMajor}.1.2\n`, 0o755)
  const archive = execFileSync('tar', ['-c', 'node'], { cwd: root })
  const name = `node-v${ltsMajor}.1.2-linux-${process.arch}.tar.xz`
  const files = new Map<string, string | Buffer>([
    ['SHASUMS256.txt', `${createHash('sha256').update(archive).digest('hex')}  ${name}\n`],
    [name, archive]
  ])
  const mirror = createServer(({ url = '' }, response) => {
    const body = files.get(url.replace(`/latest-v${ltsMajor}.x/`, ''))
    response.writeHead(body === undefined ? 404 : 200, { connection: 'close' }).end(body)
  })
  t.teardown(() => void mirror.close())
  process.env['NODEJS_ORG_MIRROR'] = `http://127.0.0.1:${await listenOnFreePort(mirror)}`
  t.is(versionOf(await fetchNode(join(root, 'good'))), `${ltsMajor}.1.2`)
  files.set(name, 'something else')
  await t.exception(fetchNode(join(root, 'bad')), /does not have the SHA-256/)
  files.clear()
  t.is(await fetchNode(join(root, 'none')), process.execPath)
  const versions = ['20.20.2', '22.1.0', '24.0.0', '25.0.0']
  const old = versions.filter((version) => supportWarning(version, Date.UTC(2_026, 11)) !== null)
  t.alike(old, ['20.20.2', '25.0.0'])
  const later = ['26.9.0', '27.9.0', '28.9.0', '29.9.0']
  const supported = (year: number) =>
    later.filter((one) => !supportWarning(one, Date.UTC(year, 11)))
  t.alike([supported(2_029), supported(2_030)], [later.slice(1), later.slice(2)])
})
