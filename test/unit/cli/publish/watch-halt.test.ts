// When `watch` sees a halt, it offers to draft and sign an abort. Only the rollout data is faked.
import test from 'brittle'
import { existsSync, readdirSync, writeFileSync } from 'node:fs'
import { runProgram, type CommandContext } from '../../../../lib/cli/shared/program.ts'
import { requireAuthority } from '../../../../lib/publisher/trust-store.ts'
import { createPublisherContext } from '../../../../lib/cli/publish/io.ts'
import { publishProgram } from '../../../../lib/cli/publish/program.ts'
import { rolloutDigest, type HaltedRollout } from '../../../../lib/cli/publish/output/rollout.ts'
import type { ChannelStatus } from '../../../../lib/publisher/fleet/rollout-observer.ts'
import { offerAbort } from '../../../../lib/cli/publish/commands/watch.ts'
import { requireRelease } from '../../../../lib/publisher/drafts/release.ts'
import { fromZ32 } from '../../../../lib/core/trust/z32.ts'
import { InProcessSigners, useFastKeyDerivation } from '../../../support/cli/in-process-cli.ts'

useFastKeyDerivation()

/** A fake terminal that answers each prompt with the next line. */
class FakeTerminal {
  readonly isTTY = true
  readonly #lines: string[]
  #data: ((chunk: Uint8Array) => void) | null = null

  constructor(lines: readonly string[]) {
    this.#lines = [...lines]
  }

  on(event: 'data' | 'end', fn: (chunk: Uint8Array) => void): void {
    if (event !== 'data') return
    this.#data = fn
    const line = this.#lines.shift() ?? ''
    setImmediate(() => this.#data?.(Buffer.from(`${line}\n`)))
  }

  off(event: 'data' | 'end'): void {
    if (event === 'data') this.#data = null
  }

  resume(): void {}
  pause(): void {}
}

/** Runs the abort prompt for a halted release with the given input lines. */
async function promptAbort(signers: InProcessSigners, release: string, input: readonly string[]) {
  const output: string[] = []
  const sink = { write: (text: string) => output.push(text), isTTY: false }
  const run = async (context: CommandContext): Promise<void> => {
    const publisher = createPublisherContext(context)
    const authority = await requireAuthority(publisher)
    const known = requireRelease(authority.trustState, fromZ32(release))
    await offerAbort(context, { publisher, authority }, haltedRow(known))
  }
  const cwd = process.cwd()
  process.chdir(signers.folder)
  try {
    const exit = await runProgram(
      {
        name: 'ota-publish',
        version: '0',
        overview: '',
        commands: [{ ...publishProgram().commands.find(({ name }) => name === 'watch')!, run }]
      },
      {
        argv: ['watch', '--timeout', '1ms', '--home', signers.person('a').home],
        env: {},
        stdin: new FakeTerminal(input),
        stdout: sink,
        stderr: sink,
        signal: new AbortController().signal
      }
    )
    return { exit, text: output.join('') }
  } finally {
    process.chdir(cwd)
  }
}

function haltedRow(release: HaltedRollout['release']): HaltedRollout {
  return {
    release,
    view: {
      release: release.id,
      resume: 0,
      phase: 'halted',
      stage: 1,
      stages: 3,
      widthPpm: 50_000,
      small: false,
      canaries: 40,
      controls: 120,
      failures: 9,
      controlsFailed: 1,
      good: 31,
      members: 900,
      e: 311,
      reading: { tag: 'none', voters: 0 },
      waits: [],
      next: null,
      queued: []
    },
    approvals: { shadows: null, votes: null, endorsement: null }
  }
}

test('the digest that makes watch --json print a line changes with the verdict', (t) => {
  const row = haltedRow({ id: new Uint8Array(32) } as HaltedRollout['release'])
  const digestOf = (change: object): string => {
    const progress = { nodes: 9, running: 1, serving: { text: '9 serve' } }
    const approvals = { brakes: { live: [] }, attested: [], attestNeed: 0 }
    const status = {
      ...row,
      ...approvals,
      state: 'rolling',
      progress,
      view: { ...row.view, ...change }
    }
    return rolloutDigest({} as CommandContext, status as unknown as ChannelStatus)
  }
  const changes = [{ reading: { tag: 'harm' } }, { e: 400 }, { controls: 1 }, { failures: 10 }]
  for (const change of changes) t.not(digestOf(change), digestOf({}), JSON.stringify(change))
  t.is(digestOf({ e: 311.01 }), digestOf({}))
})

test('watch offers to sign an abort after a halt', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a', 'b', 'c'], '--root', '2', '--release', '2')
  signers.writeBuild('build', '1.0.0')
  const release = await signers.propose('a', 'r1')
  const answers = await signers.sign('r1', 'a', 'b')
  await signers.must('a', 'commit', 'file:r1.req', ...answers, '--alone')
  const short = release.slice(0, 8)

  const no = await promptAbort(signers, release, ['n'])
  t.is(no.exit, 0)
  t.ok(no.text.includes('halted: 9 failures in 40 canaries against 120 baseline nodes'), no.text)
  t.ok(no.text.includes(`later: ota-publish abort ${short}`))
  t.absent(existsSync(signers.file(`abort-${short}.req`)))

  const wrong = await promptAbort(signers, release, ['y', 'y', 'not it'])
  t.is(wrong.exit, 0, 'watch continues')
  t.ok(wrong.text.includes('wrong passphrase for key "a"'))
  t.ok(wrong.text.includes('0 of 2 signatures: send'))

  const yes = await promptAbort(signers, release, ['y', 'y', 'pass phrase of a'])
  t.is(yes.exit, 0)
  t.ok(yes.text.includes(`abort of release ${short}`), 'the same review')
  t.ok(yes.text.includes(`1 of 2 signatures: send abort-${short}.req to b or c`), yes.text)
  t.absent(yes.text.includes('pass phrase of a\n'), 'the passphrase is not shown')

  const name = `abort-${short}`
  const join = await signers.must('a', 'join')
  await signers.must(
    'b',
    'join',
    String(join['join']),
    '--bootstrap',
    'none',
    '--host',
    '127.0.0.1'
  )
  const [second = ''] = await signers.sign(name, 'b')
  await signers.must('a', 'commit', `file:${name}.req`, `file:${name}.a.sig`, second, '--alone')
  t.ok((await signers.run('a', 'log')).stdout.includes('  aborted  '))
})

test('watch publishes the abort of a sole signer, and leaves no files', async (t) => {
  const signers = await InProcessSigners.solo(t)
  const { release } = await signers.must('a', 'release', 'file:build', '--alone')
  const before = readdirSync(signers.folder)
  const wrong = await promptAbort(signers, String(release), ['y', 'n'])
  t.is(wrong.exit, 0, 'watch continues')
  t.ok(wrong.text.includes('nothing was published; to try again: ota-publish abort'), wrong.text)
  const { exit, text } = await promptAbort(signers, String(release), ['y', 'y', 'pass phrase of a'])
  t.is(exit, 0, text)
  t.ok(text.includes('is committed'), 'although no peer takes it')
  t.ok((await signers.run('a', 'log', '--alone')).stdout.includes('  aborted  '), text)
  t.alike(readdirSync(signers.folder), before)
})

test('watch shows the vote tally', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a'])
  signers.writeBuild('build', '1.0.0')
  const plan = { plan: 'small', votes: { need: 50, within: '24h', of: 3 } }
  writeFileSync(signers.file('plan.json'), JSON.stringify(plan))
  await signers.propose('a', 'r1', '--plan', 'file:plan.json', '--nodes', '3')
  const answers = await signers.sign('r1', 'a')
  await signers.must('a', 'commit', 'file:r1.req', ...answers, '--alone')
  const watchArgs = ['watch', '--once', '--bootstrap', 'none', '--timeout', '1s']
  const { stdout } = await signers.run('a', ...watchArgs)
  t.ok(stdout.includes('votes    0 yes, 0 no of 3: the vote is open'), stdout)
  const { lines } = await signers.run('a', ...watchArgs, '--json')
  const votes = lines.find(({ tag }) => tag === 'rollout')?.data['votes']
  t.alike([Object(votes).of, Object(votes).accepted], [3, false])
})
