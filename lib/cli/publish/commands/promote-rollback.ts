/** `promote` and `rollback`: new releases with the files of published ones. */
import { OtaError } from '../../../core/base/errors.ts'
import { draftFromStatement } from '../../../publisher/drafts/request.ts'
import { refuseForeignBinary } from '../../../publisher/guards/foreign-binary.ts'
import { checkChannel } from '../../../publisher/operations/channel-defaults.ts'
import { publishedContent } from '../../../publisher/operations/published-trees.ts'
import {
  planRollback,
  refuseObjection,
  syncHistory
} from '../../../publisher/operations/rollback.ts'
import { releaseName, selectPromotion } from '../../../publisher/release/select.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import {
  asPending,
  beginRelease,
  draftCandidate,
  publishRelease
} from '../release/publish-release.ts'

export async function promote(context: CommandContext): Promise<CommandResult> {
  const { flags, args } = context
  const { publisher, settings: given } = await beginRelease(context)
  if (flags.has('to') && flags.has('channel'))
    throw new OtaError('USAGE', '--to and --channel are mutually exclusive')
  const channel = checkChannel(flags.text('to') ?? given.channel)
  return await publishRelease(context, publisher, 'promotion', async (session) => {
    const { count, history } = await syncHistory(context, session, channel)
    const source = selectPromotion(
      session.authority.trustState,
      args[0] ?? '',
      channel,
      history.narrow
    )
    const { artifacts, label, notes } = source.body
    context.out.note(`promoting ${releaseName(source)} from ${source.body.channel} to ${channel}`)
    if (!flags.has('force')) refuseObjection(history, source)
    return await draftCandidate(context, session, {
      artifacts,
      count,
      settings: {
        ...given,
        channel,
        label: given.label ?? label,
        notes: given.notes || notes
      },
      prepare: () =>
        publishedContent(context, session, source, {
          async check(pack, disk) {
            if (!flags.has('force')) await refuseForeignBinary({ ...publisher, disk }, pack)
          }
        })
    })
  })
}

export async function rollback(context: CommandContext): Promise<CommandResult> {
  const { flags, args, out } = context
  const { publisher, settings: given } = await beginRelease(context)
  if (flags.has('to') && args.length > 0)
    throw new OtaError('USAGE', 'name only the release to return to')
  if ((given.fixes ?? given.supersedes) !== null)
    throw new OtaError(
      'USAGE',
      'rollback always ends the current release: omit --fixes and --supersedes'
    )
  const request = {
    settings: given,
    to: flags.text('to') ?? args[0] ?? null,
    again: flags.has('again')
  }
  return await publishRelease(context, publisher, 'rollback', async (session) => {
    const planned = await planRollback(context, session, request)
    if (planned.tag === 'due') return await draftCandidate(context, session, planned)
    const text = `${planned.text}; to go further, pass --to RELEASE`
    if (planned.tag === 'published') {
      out.note(text)
      return asPending(draftFromStatement(planned.current.statement))
    }
    const { channel, seq, label } = planned.target.body
    const data = { release: planned.target.id, channel, seq, label, published: false }
    return { result: out.conclude('release', data, text) }
  })
}
