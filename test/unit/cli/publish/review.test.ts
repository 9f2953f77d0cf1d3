// Tests the review shown before signing, which is derived from the signed bytes.
import test from 'brittle'
import { chmodSync, cpSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import {
  InProcessSigners,
  useFastKeyDerivation,
  errorOf,
  hintOf
} from '../../../support/cli/in-process-cli.ts'

useFastKeyDerivation()

async function release(
  signers: InProcessSigners,
  name: string,
  ...flags: string[]
): Promise<string> {
  const id = await signers.propose('a', name, ...flags)
  const answers = await signers.sign(name, 'a', 'b')
  await signers.must('a', 'commit', `file:${name}.req`, ...answers, '--alone')
  return id
}

test('review shows what changed since the last release: files, hooks, policy', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a', 'b', 'c'], '--root', '2', '--release', '2')
  signers.writeBuild('build', '1.0.0')
  writeFileSync(signers.file('build/old.txt'), 'gone next time')
  writeFileSync(signers.file('build/run.sh'), '#!/bin/sh\n')
  const r1 = await release(signers, 'r1')
  signers.writeBuild('build', '2.0.0', {
    network: { expect: ['tcp:db.example.test:5432'] },
    state: { class: 'snapshot', schema: 2, from: [1, 2], kinds: { rows: { is: 'durable' } } },
    migrate: { run: ['node', 'up.js'] },
    check: { run: ['node', 'check.js'] },
    env: { MODE: 'new' }
  })
  rmSync(signers.file('build/old.txt'))
  chmodSync(signers.file('build/run.sh'), 0o755)
  symlinkSync('main.js', signers.file('build/link.js'))
  const notes = '\u001b[2Jall \u202egood'
  writeFileSync(signers.file('NOTES'), notes.replaceAll('\u001b', ''))
  await signers.propose('a', 'r2', '--plan', 'urgent', '--nodes', '3000', '--notes', 'file:NOTES')
  const { stdout, exit, stderr } = await signers.run('a', 'review', 'file:r2.req')
  t.is(exit, 0, stderr)
  const lines = stdout.split('\n')
  const has = (line: string | RegExp): void => {
    const found = lines.some((item) => (typeof line === 'string' ? item === line : line.test(item)))
    t.ok(found, String(line))
  }
  has(new RegExp(`^release +\\w{8} "2.0.0" of app on stable, after ${r1.slice(0, 8)} "1.0.0"$`))
  has('notes     "[2Jall \\u{202e}good"')
  has(/^files +1 added, 1 removed, 3 changed, of 4 files /)
  has('          + link.js  link to main.js')
  has('          - old.txt  14 B')
  has('          ~ run.sh  may be run, was a plain file, 10 B')
  has(/^ +~ ota\.json {2}\d+ B, was \d+ B$/)
  has('runs      node main.js, serving 127.0.0.1:8080')
  has('hooks     migrate: node up.js')
  has('          check: node check.js')
  has('state     snapshot, schema 2, from 1 2, with a migration program')
  has(/^download +.*\d+ B/)
  has(/^plan +urgent: 3000 nodes in 5 stages/)
  has('! ota.json network.expect: tcp:db.example.test:5432, was none')
  has('! ota.json state.class: snapshot, was none')
  has('! ota.json env.MODE: new, was none')
  t.absent(stdout.includes('! plan'), 'a preset for a larger fleet is no warning')
  const long = (await signers.run('a', 'review', 'file:r2.req', '--long')).stdout
  for (const text of ['epoch 1 seq 2', 'urgent: true, was false', 'stages: 5% for 10 min, 10%']) {
    t.ok(long.includes(text) && !stdout.includes(text), text)
  }
  t.absent(stdout.includes('\u202e'), 'untrusted text is escaped (S87)')
  const json = await signers.must('a', 'review', 'file:r2.req')
  t.is(json['attest'], 0)
  t.is(String(json['last']), r1)
  const paths = (json['policy'] as readonly { path: string }[]).map(({ path }) => path)
  for (const path of [
    'how.urgent',
    'plan.stages.0.kT',
    'plan.stages.1.who',
    'who.requires.schemas'
  ])
    t.ok(paths.includes(path), `the JSON keeps ${path}`)
  const blind = ['file:r2.pack', '--kind', 'code', '-o', 'file:r3.req', '--dry-run']
  const guess = await signers.run('a', 'propose', ...blind)
  t.ok(guess.stderr.includes('the fleet has not been counted, and the plan is for 1 node'))
})

test('review is short, and warns of every plan setting that differs from a preset', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a', 'b'], '--root', '2', '--release', '2')
  const review = async (name: string): Promise<readonly string[]> =>
    (await signers.run('a', 'review', `file:${name}.req`)).stdout.trimEnd().split('\n')
  const warnings = async (name: string) => (await review(name)).filter((line) => line[0] === '!')
  signers.writeBuild('build', '1.0.0')
  const plan = {
    onHalt: 'stop',
    analysis: { errors: { ratio: 900 } },
    gate: { rho0: 3 },
    windows: [{ days: 'sat', start: '02:00', length: '3h' }]
  }
  writeFileSync(signers.file('plan.json'), JSON.stringify(plan))
  await release(signers, 'r1', '--plan', 'file:plan.json', '--nodes', '3')
  const sentence =
    /^plan +auto, modified: 3 nodes, one first; about \d+ min with traffic, \d+ min without, plus the wait for windows$/
  const first = /^plan +auto, modified: 3 nodes; a first release skips the plan: \D+$/
  t.ok((await review('r1')).some((line) => first.test(line)))
  t.alike(await warnings('r1'), [
    '! plan gate.rho0: 3, instead of 1.2',
    '! plan onHalt: stop, instead of undo',
    '! plan analysis.errors.ratio: 900, instead of 1.5',
    '! plan windows: sat 02:00 UTC for 3 h, instead of none'
  ])

  signers.writeBuild('build', '2.0.0')
  mkdirSync(signers.file('build/node_modules'))
  for (let i = 0; i < 50; i++) writeFileSync(signers.file(`build/node_modules/${i}.js`), `${i}`)
  await signers.propose('a', 'later', '--plan', 'file:plan.json', '--nodes', '3')
  t.ok((await review('later')).some((line) => sentence.test(line)))
  await signers.propose('a', 'r2', '--nodes', '60', '--plan', 'fast')
  const lines = await review('r2')
  t.ok(lines.length <= 16, lines.join('\n'))
  t.ok(
    lines.some((line) => line.includes('~ main.js')),
    'own files come before dependencies'
  )
  t.ok(lines.some((line) => line.includes('and 46 more (46 in node_modules/)')))
  t.alike(await warnings('r2'), [
    '! plan fast catches only failures that show within seconds',
    '! the plan overrides ota.json: a trial of 20 s instead of 11 min, no shadow run, no egress check',
    '! drops 4 plan settings of the last release: gate.rho0, onHalt, analysis.errors.ratio, windows'
  ])
})

test('review explains why nodes cannot upgrade from the previous release (S50)', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a', 'b', 'c'], '--root', '2', '--release', '2')
  const check = { run: ['node', 'check.js'] }
  const kinds = { rows: { is: 'durable' }, cache: { is: 'ephemeral' } }
  signers.writeBuild('build', '1.0.0', { state: { class: 'snapshot', schema: 1, kinds }, check })
  await release(signers, 'r1')
  signers.writeBuild('build', '2.0.0', { state: { class: 'snapshot', schema: 2 }, check })
  await signers.propose('a', 'r2')
  const { stdout } = await signers.run('a', 'review', 'file:r2.req')
  const from = '! nodes cannot upgrade from the last release'
  const lines = stdout.split('\n').filter((line) => line.startsWith(from))
  t.alike(lines, [
    `${from}: state schema 1 is not listed in state.from (none)`,
    `${from}: kind "rows" of the state is neither kept nor retired`
  ])
})

test('builds are checked per platform, and unchecked platforms are listed', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a', 'b', 'c'], '--root', '2', '--release', '2')
  signers.writeBuild('linux', '1.0.0')
  signers.writeBuild('mac', '1.0.0')
  writeFileSync(signers.file('mac/only-mac'), 'x')
  for (const [name, platform] of [
    ['linux', 'linux-arm64'],
    ['mac', 'darwin-arm64']
  ] as const) {
    await signers.must(
      'a',
      'pack',
      `file:${name}`,
      '--platform',
      platform,
      '-o',
      `file:${name}.pack`
    )
  }
  const kind = ['--channel', 'stable', '--kind', 'code', '-o', 'file:r1.req']
  await signers.must('a', 'propose', 'file:linux.pack', 'file:mac.pack', ...kind)
  for (const name of ['linux', 'mac']) {
    cpSync(signers.file(name), signers.file(`my-${name}`), { recursive: true })
  }
  const review = ['review', 'file:r1.req']
  const unnamed = await signers.run('b', ...review, '--build', 'file:my-linux')
  t.is(unnamed.exit, 2)
  t.ok(errorOf(unnamed).startsWith('the release has no build for '))
  t.ok(hintOf(unnamed).includes('it has linux-arm64, darwin-arm64'))

  const one = await signers.run(
    'b',
    ...review,
    '--build',
    'file:my-mac',
    '--platform',
    'darwin-arm64'
  )
  t.is(one.exit, 0, errorOf(one))
  t.ok(one.stdout.includes('linux-arm64 was not built here: its files are unverified'))
  t.ok(one.stdout.includes(' + only-mac  1 B'))
  const both = ['--build', 'linux-arm64=file:my-linux', '--build', 'darwin-arm64=file:my-mac']
  const all = await signers.run('b', 'sign', 'file:r1.req', ...both, '-y', '-o', 'file:r1.b.sig')
  t.is(all.exit, 0, errorOf(all))
  t.is(all.stdout.match(/match the release/g)?.length, 2)
  t.absent(all.stdout.includes('was not built here'))

  const crossed = ['--build', 'linux-arm64=file:my-mac', '--build', 'darwin-arm64=file:my-linux']
  const wrong = await signers.run('b', 'sign', 'file:r1.req', ...crossed, '-y', '--json')
  t.is(wrong.exit, 15)
  t.is(wrong.lines.at(-1)?.code, 'BUILD_MISMATCH')
  const twice = ['--build', 'linux-arm64=file:my-linux', '--build', 'linux-arm64=file:my-linux']
  const doubled = await signers.run('b', ...review, ...twice)
  t.is(errorOf(doubled), '--build is given twice for linux-arm64')
})

test('any difference in the build is rejected before signing', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a', 'b', 'c'], '--root', '2', '--release', '2')
  signers.writeBuild('build', '1.0.0')
  await signers.propose('a', 'r1')
  const changes: readonly [string, () => void][] = [
    ['one byte more', () => writeFileSync(signers.file('mine/main.js'), "console.log('1.0.0') \n")],
    ['one file more', () => writeFileSync(signers.file('mine/more'), '')],
    ['one file less', () => rmSync(signers.file('mine/main.js'))],
    ['a changed file mode', () => chmodSync(signers.file('mine/main.js'), 0o755)]
  ]
  for (const [name, change] of changes) {
    rmSync(signers.file('mine'), { recursive: true, force: true })
    cpSync(signers.file('build'), signers.file('mine'), { recursive: true })
    change()
    const result = await signers.run(
      'b',
      'sign',
      'file:r1.req',
      '--build',
      'file:mine',
      '-y',
      '--json'
    )
    t.is(result.lines.at(-1)?.code, 'BUILD_MISMATCH', name)
    t.absent(result.lines.some(({ tag }) => tag === 'sign'))
  }
})

test('a trust review lists added and removed signers and all other changes', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  const beacon = ['--beacon', 'file:n.card', '--builder', 'acme=file:n.card', '--attest', '1']
  await signers.newKeys('n', 'd')
  const cards = ['a', 'b', 'c'].flatMap((label) => ['--card', `file:${label}.card`])
  await signers.newKeys('a', 'b', 'c')
  const init = ['init', '--name', 'demo', ...cards, ...beacon, '--enroller', 'file:a.card']
  const created = await signers.run('a', ...init, '-o', 'file:t1.req')
  t.ok(
    created.stdout.includes('1 of 1 organisation must attest; upgrades need 1 of 1 beacon'),
    created.stdout
  )
  const t1 = await signers.sign('t1', 'a', 'b', 'c', 'n')
  await signers.must('a', 'commit', 'file:t1.req', ...t1)
  const propose = ['trust', 'propose', '--drop', 'release=c', '--add', 'release=file:d.card']
  const flags = ['--add', 'build=other=file:d.card', '--need', 'build=2', '--raise-epoch']
  const locked = await signers.run('a', ...propose, '--protocol', '9', '-o', 'file:t2.req')
  t.is(locked.exit, 2, 'an unsupported protocol version is rejected')
  const protocolFlags = ['--protocol', '2', '--expires', '90d']
  await signers.must('a', ...propose, ...flags, ...protocolFlags, '-o', 'file:t2.req')
  const review = await signers.run('a', 'trust', 'review', 'file:t2.req')
  t.is(review.exit, 0, errorOf(review))
  for (const line of [
    /^against trust 1:$/m,
    /^ {2}\+ release=d \w{8}$/m,
    /^ {2}- release=c \w{8}$/m,
    /^ {2}\+ build=d \w{8} for other$/m,
    /^ {2}~ build needs 2 of 2, was 1 of 1$/m,
    /^ {2}~ epoch 2, was 1$/m,
    /^ {4}releases of epoch 1 and below become invalid; seq restarts$/m,
    /^ {2}~ gossip protocol 2 to 2, was 1 to 2$/m,
    /^ {4}nodes on protocol 1 or older get no updates until upgraded$/m,
    /^ {2}~ expires .*, was .*$/m,
    /^build {4}2 of 2 {2}d \w{8} for other, n \w{8} for acme$/m
  ]) {
    t.ok(line.test(review.stdout), String(line))
  }
  signers.writeBuild('build', '1.0.0')
  await signers.propose('a', 'r1')
  const release1 = await signers.run('a', 'review', 'file:r1.req')
  t.ok(release1.stdout.includes('needs     attestations from 1 organisation'))
})

test('a control review shows its release and every limit it sets', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a', 'b', 'c'], '--root', '2', '--release', '2')
  signers.writeBuild('build', '1.0.0')
  const r1 = (await release(signers, 'r1')).slice(0, 8)
  signers.writeBuild('build', '2.0.0')
  const r2 = (await release(signers, 'r2', '--plan', 'short', '--nodes', '3000')).slice(0, 8)
  const abort = ['abort', r2, '--floor', r1, '--reason', 'loses\u200b data', '-o', 'file:abort.req']
  await signers.must('a', ...abort)
  const shown = await signers.run('a', 'review', 'file:abort.req')
  const named = `release ${r2} "2.0.0" on stable`
  t.ok(shown.stdout.startsWith(`abort of ${named}\n  the rollout ends and`), shown.stdout)
  t.ok(shown.stdout.includes(`  floor: no node goes below release ${r1} "1.0.0" on stable`))
  t.ok(shown.stdout.includes('  reason "loses\\u{200b} data"'))
  const answers = await signers.sign('abort', 'a', 'b')
  const done = await signers.must('a', 'commit', 'file:abort.req', ...answers, '--alone')
  const id = String(done['id'])
  await signers.must('a', 'resume', r2, '--lift', id, '-o', 'file:resume.req')
  const resume = await signers.run('a', 'review', 'file:resume.req')
  t.ok(resume.stdout.includes('  resume number 1, a new one'))
  t.ok(resume.stdout.includes(`  lifts abort ${id.slice(0, 8)} "loses\\u{200b} data"`))
  await signers.must('a', 'widen', r2, '--to', '2', '-o', 'file:widen.req')
  const widen = await signers.run('a', 'review', 'file:widen.req')
  t.ok(/^ {2}to stage 2 of \d: 10\.0 % of the fleet$/m.test(widen.stdout), widen.stdout)

  // A signer may sign only one statement per resume number.
  await signers.sign('resume', 'a')
  const again = ['resume', r2, '--lift', id, '--reason', 'again']
  const next = await signers.must('a', ...again, '-o', 'file:next.req')
  t.is(next['number'], 2, 'the next draft takes the next number')
  rmSync(signers.file('home-a/keys/a.journal'))
  await signers.must('a', ...again, '-o', 'file:other.req')
  await signers.sign('resume', 'a')
  const other = await signers.run('a', 'sign', 'file:other.req', '-y', '--json')
  t.is(other.lines.at(-1)?.code, 'EQUIVOCATION', errorOf(other))
})

test('under a plan without stages, a widen names no stage, and the wait that it ends', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a', 'b', 'c'], '--root', '2', '--release', '2')
  signers.writeBuild('build', '1.0.0')
  await release(signers, 'r1')
  signers.writeBuild('build', '2.0.0')
  const r2 = await release(signers, 'r2', '--nodes', '4')
  const drafted = await signers.run('a', 'widen', r2, '-o', 'file:widen.req')
  const shown = await signers.run('a', 'review', 'file:widen.req')
  t.ok(shown.stdout.includes("ends the first stage's wait of 1 h"), shown.stdout)
  for (const { stdout } of [drafted, shown]) t.ok(/widen(?![^]*to stage)/.test(stdout), stdout)
})

test('every signer sees a missing platform and a version that is not new', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a', 'b'], '--root', '2', '--release', '2')
  const draft = async (name: string, platforms: readonly string[]): Promise<readonly string[]> => {
    const packs = platforms.map((platform) => `file:${name}-${platform}.pack`)
    for (const [i, platform] of platforms.entries())
      await signers.must('a', 'pack', 'file:build', '--platform', platform, '-o', packs[i]!)
    await signers.must('a', 'propose', ...packs, '--kind', 'code', '-o', `file:${name}.req`)
    const { stdout } = await signers.run('a', 'review', `file:${name}.req`)
    return stdout.split('\n').filter((line) => /^! (no build|the version|the last)/.test(line))
  }
  signers.writeBuild('build', '1.0.0')
  t.alike(await draft('r1', ['linux-x64', 'linux-arm64']), [])
  const answers = await signers.sign('r1', 'a', 'b')
  await signers.must('a', 'commit', 'file:r1.req', ...answers, '--alone')
  t.alike(await draft('same', ['any']), [], 'the same files, for every platform')
  writeFileSync(signers.file('build/more.txt'), 'changed')
  const [platform, version, ...others] = await draft('r2', ['linux-x64'])
  t.is(
    platform,
    '! no build for linux-arm64, which the last release has: such nodes keep their version'
  )
  t.ok(/^! the version is not new: \w{8} "1.0.0" has it too, with other files$/.test(version!))
  t.alike(others, [])
  signers.writeBuild('build', '1.0.1')
  t.alike(await draft('r3', ['linux-x64', 'linux-arm64']), [])
})
