/**
 * `ota-node reset-identity`: gives a copied home, as on a cloned machine, its own key and slot (its numbered
 * place in an invite). `--keep-key` changes only the invite or slot, and `--image` removes the identity, so
 * that each copy of a machine image creates its own.
 */
import { statSync } from 'node:fs'
import { resolve } from 'node:path'
import { OtaError } from '../../../core/base/errors.ts'
import { readConfig } from '../../../host/config/read-config.ts'
import { resetIdentity } from '../../../daemon/identity/reset-identity.ts'
import { saveInviteAddresses } from '../../../daemon/identity/invite-settings.ts'
import { realClock } from '../../../host/system/clock.ts'
import { realDisk } from '../../../host/system/disk.ts'
import { realRandom } from '../../../host/system/random.ts'
import { readInvite } from '../../../core/trust/z32-file.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { resolveConfigFile, resolveHome } from '../paths.ts'

export async function run(context: CommandContext): Promise<CommandResult> {
  const { flags, dryRun, out } = context
  const [slot, path] = [flags.count('slot', 0, 65_535), flags.text('invite')]
  const mode = flags.has('image') ? 'image' : flags.has('keep-key') ? 'keep-key' : 'new-key'
  if (mode === 'image' && (slot !== null || path !== null || flags.has('keep-key'))) {
    throw new OtaError('USAGE', '--image cannot be combined with --slot, --invite or --keep-key')
  }
  const home = resolveHome(context)
  const owner = statSync(home, { throwIfNoEntry: false })?.uid
  if (owner !== undefined && owner !== (process.getuid?.() ?? owner)) {
    throw new OtaError('NO_PERMISSION', `${home} belongs to user ${owner}`, {
      hint: 'run this command as that user, so that the node can read its new key'
    })
  }
  const { env } = context.terminal
  const { config } = await readConfig({ ...resolveConfigFile(context), env, flags: {} })
  const ports = { clock: realClock(), disk: realDisk(), random: realRandom() }
  const invite = path === null ? null : await readInvite(ports.disk, resolve(path))
  const claimed = await resetIdentity(ports, { home, config, mode, invite, slot, dryRun })
  if (invite !== null && !dryRun) await saveInviteAddresses(ports.disk, home, invite)
  const outcome = {
    image: 'no identity: each copy of its home enrols at its first start',
    'keep-key': `slot ${claimed}`,
    'new-key': claimed === null ? 'a new key' : `a new key and slot ${claimed}`
  }[mode]
  const data = { mode, slot: claimed }
  out.result('reset-identity', data, `the node ${dryRun ? 'would have' : 'now has'} ${outcome}`)
  if (mode === 'keep-key' && !dryRun)
    out.note('a running node uses it within ten seconds, and its app keeps running')
  return { data }
}
