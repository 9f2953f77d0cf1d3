import { OtaError } from '../../../base/errors.ts'
import type { Command, Context, Outcome } from '../../frame/program.ts'
import { parseMoment } from '../../../host/date-time.ts'
import { looks } from '../looks/index.ts'

/** Commands that ask the daemon of a home, or give it an operator's word. */
export const words: readonly Command[] = [
  {
    name: 'status',
    usage: `Usage: ota-node status [--home DIR] [--json]

What runs, what comes next, who is connected, how fresh the news is, days to trust expiry. Exit 0,
or the code of the worst state: an era that stopped the app (40), an operator is needed (22), the
app is unwell (20), trust (12), stale (13), disk (30), held or halted (17).

Example:
    $ ota-node status
`,
    flags: {},
    args: { min: 0, max: 0, what: 'nothing' },
    run: async (context) => (await import('./ask.ts')).status(context)
  },
  {
    name: 'why',
    usage: `Usage: ota-node why [RELEASE] [--home DIR] [--json]

Why a release is, or is not, installed here: the first condition that fails, then all that do. With
--long every condition, then this node's place in the order and its proof, computed again from the
values that drawers gave.

Example:
    $ ota-node why r8qqpy5c
`,
    flags: {},
    args: { min: 0, max: 1, what: 'one release' },
    run: async (context) => (await import('./ask.ts')).why(context)
  },
  word('check', { what: 'ask the peers now; exit 4 when there is nothing new' }),
  word('hold', {
    what: `Takes no new release until the time given, or until unhold. It survives restarts; what
runs goes on, and an upgrade in its trial ends by its own result.`,
    shown: ' [--until TIME] [--reason TEXT]',
    example: ' --until 6h --reason "fair until tonight"',
    flags: { until: { type: 'text' }, reason: { type: 'text' } },
    args: ({ flags }) => ({
      ...given('until', untilMs(flags.text('until'))),
      ...given('reason', flags.text('reason'))
    })
  }),
  word('unhold', { what: 'take new releases again' }),
  word('pin', { what: 'Takes no other release than this one until unpin.', names: ['release'] }),
  word('unpin', { what: 'take any release again' }),
  word('skip', {
    what: 'Passes exactly this release over; the next one is taken.',
    names: ['release']
  }),
  word('unskip', { what: 'Takes back a skip.', names: ['release'] }),
  word('apply', {
    what: `Says yes to a release, where the level is stage or it asks first; it starts in its
turn. With --now at once: place in the order, random delay, bake and rollouts before it are skipped
for this node only, and its reports count nowhere. With --skip-window outside of a maintenance
window. Nothing skips trust, order, quarantine, pause, halt, abort, floor, attestations,
requirements, shadow or trial.`,
    shown: ' [RELEASE] [--now] [--skip-window]',
    example: ' r8qqpy5c --now',
    most: 1,
    flags: { now: { type: 'switch' }, 'skip-window': { type: 'switch' } },
    args: ({ args, flags }) => ({
      release: args[0] ?? '',
      ...given('now', flags.has('now') ? 'yes' : null),
      ...given('skip-window', flags.has('skip-window') ? 'yes' : null)
    })
  }),
  word('vote', {
    what: `Votes on a release that asks for votes, for the slot of this node: no node starts it
before it is accepted. A later vote replaces an earlier one, until the vote closes; ota-node why
shows how it stands. The reason, at most 64 bytes, goes to everybody.`,
    shown: ' RELEASE yes|no|abstain [--reason TEXT]',
    names: ['release', 'choice'],
    example: ' r8qqpy5c no --reason "breaks arm64"',
    flags: { reason: { type: 'text' } },
    args: ({ args, flags }) => ({
      release: args[0] ?? '',
      choice: args[1] ?? '',
      ...given('reason', flags.text('reason'))
    })
  }),
  word('rollback', {
    what: `Goes back to the previous version and keeps off the one that runs. --to names the
version that must be the one before, so that nothing else is gone back to by mistake. Where the
previous version cannot read what was written since, --accept-loss goes back to its own state:
what was written since is kept in its generation, and nobody reads it.`,
    shown: ' [--to RELEASE] [--accept-loss]',
    flags: { to: { type: 'text' }, 'accept-loss': { type: 'switch' } },
    args: ({ flags }) => ({
      ...given('to', flags.text('to')),
      ...given('accept-loss', flags.has('accept-loss') ? 'yes' : null)
    })
  }),
  word('keep', { what: 'Stays on the release that runs, where an upgrade is stuck.' }),
  word('quit', {
    what: `Ends the app, the daemon and the launcher of this home, as SIGTERM to ota-node run does.
With --keep-app the app goes on by itself, watched by nobody, until the next ota-node run: for one
that holds its addresses itself (level 1 and 2, or no proxy). What it prints is not kept then. A
unit of systemd starts the launcher again, and ends what is left of it: stop the unit instead.`,
    shown: ' [--keep-app]',
    flags: { 'keep-app': { type: 'switch' } },
    args: ({ flags }) => given('keep-app', flags.has('keep-app') ? 'yes' : null)
  }),
  word('gc', {
    what: `Removes the previous version now. By itself it stays until the fleet completed the one
that runs, and a day more; state that was left by a take-back stays in any case.`,
    example: ' --force',
    flags: { force: { type: 'switch' } },
    force: 'no way leads back from what runs here then'
  }),
  word('quarantine clear', {
    what: `Ends the quarantine of a release, whatever its reason: it is judged anew, and may fail.
It may start within a second; hold this node first if it should not.`,
    names: ['release'],
    example: ' r8qqpy5c --force',
    flags: { force: { type: 'switch' } },
    force: 'what was seen of this release here is put aside'
  }),
  word('label', {
    what: 'Sets labels of this node, and prints all; NAME= takes one away.',
    shown: ' NAME=VALUE...',
    example: ' site=berlin',
    most: 32,
    flags: {},
    args: ({ args }) => ({ labels: args.join(',') })
  }),
  ...looks
]

interface Word {
  readonly what: string
  /** Arguments that must be there, each one word. */
  readonly names?: readonly string[]
  /** Arguments and flags as the usage shows them, where they are not the names. */
  readonly shown?: string
  readonly example?: string
  /** The most arguments, where they may be left out. */
  readonly most?: number
  readonly flags?: Command['flags']
  /** What is lost, so that `--force` is asked for. */
  readonly force?: string
  /** What the daemon is told; the names, unless given. */
  readonly args?: (context: Context) => Readonly<Record<string, string>>
}

function word(name: string, spec: Word): Command {
  const { what, names = [], flags = {}, force } = spec
  const shown = spec.shown ?? names.map((arg) => ` ${arg.toUpperCase()}`).join('')
  const forced = force === undefined ? '' : ' --force'
  const call = `ota-node ${name}`
  const example = `${call}${spec.example ?? names.map(() => ' r8qqpy5c').join('')}`
  const most = spec.most ?? names.length
  return {
    name,
    usage: `Usage: ${call}${shown}${forced} [--home DIR]

${what}

Example:
    $ ${example}
`,
    flags,
    args: { min: names.length, max: most, what: most === 0 ? 'nothing' : (names[0] ?? 'those') },
    run: async (context) => await obey(context, name, spec)
  }
}

async function obey(context: Context, name: string, spec: Word): Promise<Outcome> {
  const { names = [], force } = spec
  const plain = Object.fromEntries(names.map((key, at) => [key, context.args[at] ?? '']))
  const args = spec.args?.(context) ?? plain
  if (force !== undefined && !context.flags.has('force')) {
    throw new OtaError('USAGE', `${name} needs --force: ${force}`, {
      hint: `see first: ota-node ${name.startsWith('quarantine') ? 'quarantine ls' : 'status'}`
    })
  }
  if (context.dryRun) return { message: `would ask the daemon to ${name}` }
  return await (await import('./ask.ts')).say(context, name, args)
}

function given(name: string, value: string | null): Readonly<Record<string, string>> {
  return value === null ? {} : { [name]: value }
}

/** The same as the milliseconds a daemon is told. */
function untilMs(text: string | null): string | null {
  return text === null ? null : String(parseMoment(text, '--until', Date.now()))
}
