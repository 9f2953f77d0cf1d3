import { assert } from '../../base/assert.ts'
import type { FlagTable } from '../shared/flags.ts'
import type { Command, CommandContext, CommandResult, Program } from '../shared/program.ts'
import { overview } from './help/overview.ts'
import { pages } from './help/pages.ts'
import { VERSION } from '../../base/package-version.ts'
import {
  abortFlags,
  announceFlags,
  cancelFlags,
  dateFlags,
  eraShowFlags,
  packFlags,
  pauseFlags,
  proposeFlags,
  releaseFlags,
  republishFlags,
  resumeFlags,
  revokeKeyFlags,
  rotateFlags,
  trustFlags,
  widenFlags
} from './draft-flags.ts'
import {
  attestFlags,
  beaconFlags,
  brakeFlags,
  commitFlags,
  endorseFlags,
  exportFlags,
  initFlags,
  inviteFlags,
  networkFlags,
  rehearseFlags,
  reviewFlags,
  revokeFlags,
  seedFlags,
  signerFlags,
  signFlags,
  sourceFlags,
  watchFlags
} from './flags.ts'

const keyFlags: FlagTable = { label: { type: 'text' }, output: { type: 'text', short: 'o' } }
const showFlags: FlagTable = { output: { type: 'text', short: 'o' } }
const nodesFlags: FlagTable = {
  state: { type: 'text' },
  channel: { type: 'text' },
  label: { type: 'list' },
  ...networkFlags
}
const dashboardFlags: FlagTable = {
  listen: { type: 'text' },
  'allow-host': { type: 'list' },
  webhook: { type: 'text' },
  ...networkFlags
}
const newFlags: FlagTable = {
  ...keyFlags,
  ...signerFlags,
  public: { type: 'text' },
  memory: { type: 'text' }
}

/** Defines `ota-publish`. One command table drives dispatch, help and suggestions. */
export function publishProgram(): Program {
  return {
    name: 'ota-publish',
    version: VERSION,
    usage: overview,
    commands,
    aliases: {
      'rollout status': ['watch', '--once'],
      'trust review': ['review'],
      'trust sign': ['sign'],
      'trust commit': ['commit'],
      'era activate': ['era date']
    }
  }
}

type Run = (context: CommandContext) => Promise<CommandResult | void>
type Args = Command['args']

function command(name: string, flags: FlagTable, args: Args, run: Run): Command {
  const usage = pages[name]
  assert(usage !== undefined, `"${name}" has a help page`)
  return { name, usage, flags, args, run }
}

/** Whether `pack` should bundle source instead of packing a folder. */
function isSourcePack({ flags }: CommandContext): boolean {
  return Object.keys(sourceFlags).some((name) => flags.has(name))
}

const none: Args = { min: 0, max: 0, what: 'no arguments' }
const request: Args = { min: 1, max: 1, what: 'a request file or the id of a statement' }
const answers: Args = { min: 1, max: 256, what: 'a request file or the id of a statement' }
const signers: Args = { min: 1, max: 64, what: 'the label of a signer' }
const era: Args = { min: 1, max: 1, what: 'the name of an era' }
const release: Args = { min: 1, max: 1, what: 'the id of a release' }

/** Handlers are imported lazily to keep startup fast. */
const commands: readonly Command[] = [
  command('keys new', newFlags, none, async (context) =>
    (await import('./commands/keys.ts')).keysNew(context)
  ),
  command('keys list', {}, none, async (context) =>
    (await import('./commands/keys.ts')).keysList(context)
  ),
  command('keys export', keyFlags, none, async (context) =>
    (await import('./commands/keys.ts')).keysExport(context)
  ),
  command('keys import', {}, { min: 1, max: 1, what: 'a key file' }, async (context) =>
    (await import('./commands/keys.ts')).keysImport(context)
  ),
  command('init', initFlags, none, async (context) =>
    (await import('./commands/init.ts')).init(context)
  ),
  command('join', networkFlags, { min: 0, max: 1, what: 'one join string' }, async (context) =>
    (await import('./commands/join-seed.ts')).join(context)
  ),
  command('trust show', {}, none, async (context) =>
    (await import('./commands/trust.ts')).trustShow(context)
  ),
  command('trust propose', trustFlags, none, async (context) =>
    (await import('./commands/trust.ts')).trustPropose(context)
  ),
  command('trust rotate', rotateFlags, none, async (context) =>
    (await import('./commands/trust.ts')).trustRotate(context)
  ),
  command('trust revoke', revokeKeyFlags, signers, async (context) =>
    (await import('./commands/trust.ts')).trustRevoke(context)
  ),
  command('invite', inviteFlags, none, async (context) =>
    (await import('./commands/invite.ts')).invite(context)
  ),
  command('release', releaseFlags, { min: 1, max: 256, what: 'a folder' }, async (context) =>
    (await import('./commands/release.ts')).release(context)
  ),
  command(
    'promote',
    republishFlags,
    { min: 1, max: 1, what: 'a release or channel' },
    async (context) => (await import('./commands/promote-rollback.ts')).promote(context)
  ),
  command('rollback', republishFlags, { min: 0, max: 1, what: 'one release' }, async (context) =>
    (await import('./commands/promote-rollback.ts')).rollback(context)
  ),
  command(
    'pack',
    { ...packFlags, ...sourceFlags },
    { min: 0, max: 1, what: 'a folder' },
    async (context) =>
      isSourcePack(context)
        ? await (await import('./commands/pack-source.ts')).packFromSource(context)
        : await (await import('./commands/pack.ts')).pack(context)
  ),
  command('propose', proposeFlags, { min: 1, max: 32, what: 'a pack file' }, async (context) =>
    (await import('./commands/propose.ts')).propose(context)
  ),
  command('review', reviewFlags, request, async (context) =>
    (await import('./commands/sign.ts')).review(context)
  ),
  command('sign', signFlags, request, async (context) =>
    (await import('./commands/sign.ts')).sign(context)
  ),
  command('verify', {}, answers, async (context) =>
    (await import('./commands/sign.ts')).verify(context)
  ),
  command('commit', commitFlags, answers, async (context) =>
    (await import('./commands/sign.ts')).commit(context)
  ),
  command('rehearse', rehearseFlags, none, async (context) =>
    (await import('./commands/rehearse.ts')).rehearse(context)
  ),
  command('seed', seedFlags, { min: 0, max: 64, what: 'ids of releases' }, async (context) =>
    (await import('./commands/join-seed.ts')).seed(context)
  ),
  command('export', exportFlags, { min: 0, max: 1, what: 'one release' }, async (context) =>
    (await import('./commands/export.ts')).exportRelease(context)
  ),
  command('watch', watchFlags, { min: 0, max: 1, what: 'one release' }, async (context) =>
    (await import('./commands/watch.ts')).watch(context)
  ),
  command('nodes', nodesFlags, none, async (context) =>
    (await import('./commands/nodes.ts')).nodes(context)
  ),
  command('dashboard', dashboardFlags, none, async (context) =>
    (await import('./commands/dashboard.ts')).dashboard(context)
  ),
  command('pause', pauseFlags, release, async (context) =>
    (await import('./commands/control.ts')).pauseRelease(context)
  ),
  command('abort', abortFlags, release, async (context) =>
    (await import('./commands/control.ts')).abortRelease(context)
  ),
  command('resume', resumeFlags, release, async (context) =>
    (await import('./commands/control.ts')).resumeRelease(context)
  ),
  command('widen', widenFlags, release, async (context) =>
    (await import('./commands/control.ts')).widenRelease(context)
  ),
  command('brake', brakeFlags, release, async (context) =>
    (await import('./commands/brake-attest.ts')).brake(context)
  ),
  command('attest', attestFlags, release, async (context) =>
    (await import('./commands/brake-attest.ts')).attest(context)
  ),
  command('endorse', endorseFlags, release, async (context) =>
    (await import('./commands/endorse.ts')).endorse(context)
  ),
  command('revoke', revokeFlags, { min: 1, max: 64, what: 'an invite' }, async (context) =>
    (await import('./commands/revoke.ts')).revoke(context)
  ),
  command('era announce', announceFlags, era, async (context) =>
    (await import('./commands/era.ts')).eraAnnounce(context)
  ),
  command('era date', dateFlags, era, async (context) =>
    (await import('./commands/era.ts')).eraDate(context)
  ),
  command('era cancel', cancelFlags, era, async (context) =>
    (await import('./commands/era.ts')).eraCancel(context)
  ),
  command('era show', eraShowFlags, none, async (context) =>
    (await import('./commands/era.ts')).eraShow(context)
  ),
  command('beacon run', beaconFlags, none, async (context) =>
    (await import('./commands/beacon.ts')).beaconRun(context)
  ),
  command('log', {}, none, async (context) => (await import('./commands/log.ts')).log(context)),
  command('show', showFlags, { min: 1, max: 1, what: 'the id of a statement' }, async (context) =>
    (await import('./commands/log.ts')).show(context)
  ),
  command('version', {}, none, async ({ out }) => {
    out.result('version', { version: VERSION }, `ota-publish ${VERSION}`)
    return { data: { version: VERSION } }
  })
]
