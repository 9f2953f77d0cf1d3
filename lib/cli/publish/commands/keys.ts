/** The `keys` commands. */
import { feedKey } from '../../../core/artifact/core-hasher.ts'
import { OtaError } from '../../../core/base/errors.ts'
import type { PublisherContext } from '../../../publisher/context.ts'
import type { KeyInfo } from '../../../publisher/keys/key-codec.ts'
import {
  createKey,
  exportKey,
  externalReaderKey,
  importKey,
  listKeys,
  requireKeys,
  wipeKey,
  type NewKey
} from '../../../publisher/keys/key-store.ts'
import { toLine } from '../../../core/trust/z32-file.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { formatTable } from '../../../core/base/format-text.ts'
import { createPublisherContext, writeLine, wroteMessage, readUserFile } from '../io.ts'
import { externalSignerFor, readPublicKey, keyMemory, newPassphrase } from '../open-key.ts'
import { createCard } from '../../../publisher/keys/card.ts'
import { wipe } from '../../../core/trust/secretbox.ts'
import { openRoleKey } from '../signing-helpers.ts'

/**
 * `keys new`: creates an encrypted signing key, its feed and its public card. With `--sign-with`
 * the signing key is external and the file holds only the draw secret.
 */
export async function keysNew(context: CommandContext): Promise<CommandResult> {
  const { flags } = context
  const publisher = createPublisherContext(context)
  const label = flags.required('label')
  const path = flags.text('output') ?? `${label}.card`
  const exists = (await listKeys(publisher)).some((key) => key.label === label)
  if (exists) throw new OtaError('USAGE', `key "${label}" already exists`)
  const memory = keyMemory(context)
  const external = await readExternalKey(context, publisher)
  if (context.dryRun)
    return { data: { label, card: path }, message: `would create key "${label}" and write ${path}` }
  const passphrase = await newPassphrase(context, label)
  try {
    const request = { label, passphrase, memory, feedKeyOf: feedKey, external }
    const { info, card } = await createKey(publisher, request)
    await writeLine(context, publisher, { path, bytes: card })
    const data = { ...keyData(info), card: path }
    const ids = `key ${context.out.id(info.key)}  feed ${context.out.id(info.feed)}`
    const externalNote = info.isExternal ? '  external signer' : ''
    return context.out.conclude(
      'key',
      data,
      `${wroteMessage(context, path)}  ${ids}${externalNote}`
    )
  } finally {
    passphrase.fill(0)
  }
}

async function readExternalKey(
  context: CommandContext,
  publisher: PublisherContext
): Promise<NewKey['external']> {
  const { flags } = context
  const arg = flags.text('public')
  if (flags.has('sign-with') !== (arg !== null)) {
    throw new OtaError('USAGE', '--sign-with and --public must be used together', {
      hint: 'for example: --sign-with ssh-agent --public FILE.pub'
    })
  }
  if (arg === null) return null
  const key = await readPublicKey(publisher, arg)
  const sign = externalSignerFor(context, key)
  return sign === null ? null : { key, sign }
}

export async function keysList(context: CommandContext): Promise<CommandResult> {
  const keys = await listKeys(createPublisherContext(context))
  const { out } = context
  for (const key of keys) out.result('key', keyData(key), null)
  if (!out.options.json) {
    const rows = keys.map(({ label, key, feed, isExternal }) => [
      label,
      `key ${out.id(key)}`,
      `feed ${out.id(feed)}${isExternal ? '  external signer' : ''}`
    ])
    for (const line of formatTable(rows)) out.result('key', {}, line)
  }
  if (keys.length === 0) out.note('no keys yet: ota-publish keys new --label NAME')
  return { data: { keys: keys.map(keyData) } }
}

/** `keys card`: writes a key's card again. That of an external key gains its reader key. */
export async function keysCard(context: CommandContext): Promise<CommandResult> {
  const publisher = createPublisherContext(context)
  const label = context.flags.required('label')
  const path = context.flags.text('output') ?? `${label}.card`
  const [info] = await requireKeys(publisher, label)
  if (context.dryRun) return { data: { label, card: path }, message: `would write ${path}` }
  const key = await openRoleKey(context, publisher, info)
  try {
    const reader = await externalReaderKey(key)
    const { ensureDelegate } = await import('../../../publisher/keys/delegate-key.ts')
    wipe((await ensureDelegate(publisher, key)).pair.secret)
    await writeLine(context, publisher, { path, bytes: await createCard(key, key.sign, reader) })
  } finally {
    wipeKey(key)
  }
  context.out.result('key', { ...keyData(info), card: path }, wroteMessage(context, path))
  return { data: { label, card: path } }
}

/** `keys export`: writes the key file, still encrypted. */
export async function keysExport(context: CommandContext): Promise<CommandResult> {
  const publisher = createPublisherContext(context)
  const label = context.flags.required('label')
  const path = context.flags.text('output') ?? `${label}.key`
  const { openAuthority } = await import('../../../publisher/trust-store.ts')
  const home = await openAuthority(publisher)
  const withDelegate = home?.trustState.trust?.body.access !== 'any'
  const bytes = toLine(await exportKey(publisher, label, { withDelegate }))
  if ((await publisher.disk.stat(path)) !== null)
    throw new OtaError('USAGE', `${path} already exists`)
  if (!context.dryRun) await publisher.disk.create(path, bytes, 0o600)
  const text = `${wroteMessage(context, path)}, still encrypted`
  return context.out.conclude('export', { label, file: path }, text)
}

export async function keysImport(context: CommandContext): Promise<CommandResult> {
  const publisher = createPublisherContext(context)
  const path = context.args[0] ?? ''
  const line = await readUserFile(publisher, path)
  if (context.dryRun) return { data: { file: path }, message: `would import ${path}` }
  const info = await importKey(publisher, line, path)
  const id = context.out.id(info.key)
  const text = `imported ${info.label}  key ${id}; its feed stays on the original machine`
  context.out.result('key', keyData(info), text)
  // The key file does not include the signing journal.
  context.out.warn('sign with this key on one machine only: its signing history was not imported')
  return { data: keyData(info) }
}

function keyData({ label, key, feed, drawRoot, isExternal }: KeyInfo) {
  return { label, key, feed, drawRoot, elsewhere: isExternal }
}
