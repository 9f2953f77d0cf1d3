/** A passphrase works as people type and pass it, or the error names the cause. */
import { spawnSync } from 'node:child_process'
import test from 'brittle'
import { fromText } from '../../../../lib/core/base/bytes.ts'
import { createKey, unlockKey } from '../../../../lib/publisher/keys/key-store.ts'
import { openContext } from '../../../../lib/publisher/open-context.ts'
import { useFastKeyDerivation } from '../../../support/cli/in-process-cli.ts'

useFastKeyDerivation()

test('a key opens whether its accents are composed or not', async (t) => {
  const publisher = openContext(await t.tmp(), {})
  const forms = ['NFC', 'NFD'].map((form) => 'clé d’été'.normalize(form))
  for (const [index, given] of forms.entries()) {
    const label = `key${index}`
    const options = { memory: null, feedKeyOf: (key: Uint8Array) => key, external: null }
    const { info } = await createKey(publisher, { label, passphrase: fromText(given), ...options })
    for (const typed of forms)
      t.alike((await unlockKey(publisher, label, fromText(typed))).key, info.key)
    await t.exception(unlockKey(publisher, label, fromText('cle d’ete')), /wrong passphrase/)
  }
})

test(
  'no descriptor that the shell has not opened hangs',
  { skip: process.platform !== 'linux' },
  (t) => {
    const script = `
    const { readDescriptor } = await import('./dist/lib/host/system/read-descriptor.js')
    for (let fd = 3; fd < 40; fd++) {
      const text = await readDescriptor(fd, 100).then((bytes) => String(Buffer.from(bytes)), () => '')
      if (text !== '') console.log(fd, text)
    }`
    const line = `printf secret | "$0" -e "$1" 7<&0`
    const options = { encoding: 'utf8', timeout: 60_000 } as const
    const { status, stdout } = spawnSync('sh', ['-c', line, process.execPath, script], options)
    t.alike([status, stdout], [0, '7 secret\n'])
  }
)
