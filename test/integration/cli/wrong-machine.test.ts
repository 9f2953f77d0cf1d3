// Both programs name the cause and the remedy when the machine is at fault.
import { spawnSync } from 'node:child_process'
import { chmodSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { transformSync } from 'esbuild'
import { diagnoseAddon, explainHostError } from '../../../lib/host/system/host-errors.ts'
import { InProcessSigners, useFastKeyDerivation } from '../../support/cli/in-process-cli.ts'
import { runNodeCli } from '../../support/cli/node-cli.ts'

useFastKeyDerivation()

const network = `${'y'.repeat(51)}o`

/** Runs a program to its end, with `preload` loaded into it and into its children. */
async function runWith(t: TestContext, preload: string, line: string, home?: string) {
  const folder = await t.tmp()
  const [program, ...args] = line.split(' ')
  writeFileSync(join(folder, 'preload.cjs'), preload)
  const env = { HOME: folder, NODE_OPTIONS: `--require ${join(folder, 'preload.cjs')}` }
  const argv = [`dist/bin/${program}.js`, ...args, '--home', home ?? join(folder, 'home')]
  return spawnSync(process.execPath, argv, { env, encoding: 'utf8', timeout: 100_000 })
}

function thrownBy(action: () => unknown): unknown {
  try {
    return action()
  } catch (error) {
    return error
  }
}

test('an old Node is named before anything else loads', async (t) => {
  const { engines } = JSON.parse(readFileSync('package.json', 'utf8')) as {
    engines: { node: string }
  }
  const needed = /[\d.]+/.exec(engines.node)?.[0]
  for (const [program, version] of [
    ['ota-node', '18.20.4'],
    ['ota-publish', '24.16.0'],
    ['ota-publish', '26.9.1']
  ]) {
    const preload = `Object.defineProperty(process.versions, 'node', { value: '${version}' })`
    const { status, stderr, stdout } = await runWith(t, preload, `${program} help --json`)
    t.is(status, 2)
    t.ok(stderr.startsWith(`${program}: error: Upswell needs Node ${needed} or newer`), stderr)
    t.is((JSON.parse(stdout) as { code: string }).code, 'HOST_UNSUPPORTED')
  }
})

test('the entry points need no syntax that Node 12 lacks', (t) => {
  for (const file of ['bin/ota-node.js', 'bin/ota-publish.js', 'lib/cli/programs.js']) {
    const code = readFileSync(`dist/${file}`, 'utf8')
    const lowered = transformSync(code, { target: 'node12.22' }).code
    t.is(lowered, transformSync(code).code, file)
  }
})

test('a missing library ends both programs with its package', { timeout: 120_000 }, async (t) => {
  const preload = `const dlopen = process.dlopen
    process.dlopen = (module, path, ...rest) => {
      if (!path.includes('rocksdb')) return dlopen(module, path, ...rest)
      const text = 'libatomic.so.1: cannot open shared object file: No such file or directory'
      throw Object.assign(new Error(text), { code: 'ERR_DLOPEN_FAILED' })
    }`
  const local = '--bootstrap none --host 127.0.0.1'
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a'], '--open')
  for (const [line, home] of [
    [`ota-node run --network ${network} ${local}`],
    [`ota-publish seed ${local}`, signers.person('a').home]
  ] as const) {
    const { status, stderr } = await runWith(t, preload, line, home)
    t.is(status, 2, line)
    t.is(stderr.match(/hint: run: apt install .*libatomic1/g)?.length, 1, stderr)
    t.absent(/bug|^ +at /m.test(stderr))
  }
})

test('run ends if it may not use its home', { timeout: 120_000 }, async (t) => {
  const home = await t.tmp()
  chmodSync(home, 0o777)
  const flags = ['--network', network, '--bootstrap', 'none', '--host', '127.0.0.1']
  const argv = ['dist/bin/ota-node.js', 'run', '--home', home, ...flags]
  const { status, stderr } = spawnSync(process.execPath, argv, { timeout: 100_000 })
  t.is(status, 2)
  t.is(String(stderr).match(/hint: run: chmod/g)?.length, 1, String(stderr))
})

test("each of the dynamic linker's reasons has its remedy", (t) => {
  for (const [reason, expected] of [
    ["/lib/libc.so.6: version `GLIBC_2.33' not found (required by /x.node)", /glibc 2\.34.*Debian/],
    ["/lib64/libstdc++.so.6: version `GLIBCXX_3.4.30' not found (required by /x)", /archive/],
    ['Error loading shared library ld-linux-x86-64.so.2: No such file or directory', /glibc/],
    ['/lib/x86_64-linux-gnu/libatomic.so.1: file too short', /dnf install libatomic /],
    ['libstdc++.so.6: cannot open shared object file', /libstdc\+\+6/],
    ['libfoo.so.3: cannot open shared object file', /libfoo.so.3 is missing.*provides it/],
    ['/opt/x.node: failed to map segment from shared object', /noexec/],
    ['/opt/x.node: invalid ELF header', /reinstall/]
  ] as const) {
    const { text, hint } = diagnoseAddon(reason)
    t.ok(expected.test(`${text}; ${hint}`), `${text}; ${hint}`)
  }
})

test('system errors get a remedy, and bugs none', async (t) => {
  const program = join(await t.tmp(), 'tool')
  t.is(explainHostError(spawnSync(program).error)?.message, `the program ${program} is missing`)
  const name = 'no-such-package'
  const missing = await import(name).catch((cause: unknown) => cause)
  t.ok(explainHostError(missing)?.hint?.includes('reinstall'))
  const full = thrownBy(() => writeFileSync('/dev/full', 'x'))
  t.is(explainHostError(full)?.code, 'NO_SPACE')
  const link = join(await t.tmp(), 'link')
  symlinkSync('unmounted', link)
  const dangling = thrownBy(() => mkdirSync(join(link, 'keys'), { recursive: true }))
  t.ok(explainHostError(dangling)?.hint?.includes('links to unmounted'))
  t.is(explainHostError(new TypeError('undefined is not a function')), null)
})

test('a home may be a link, unless its target is missing', async (t) => {
  const folder = await t.tmp()
  const [home, disk] = [join(folder, 'home'), join(folder, 'disk')]
  symlinkSync('disk', home)
  const before = await runNodeCli(['join', network, '--home', home])
  t.ok(before.exit === 2 && before.stderr.includes('mount its disk'), before.stderr)
  mkdirSync(disk)
  t.is((await runNodeCli(['join', network, '--home', home])).exit, 0)
  const { final } = await runNodeCli(['run', '--home', home, '--dry-run', '--json'])
  t.is(final?.message, `would run the home ${disk}`)
})
