// Runs docs/publish.md as three signers in separate folders, who exchange only the files the page
// names.
import { cpSync } from 'node:fs'
import test from 'brittle'
import { Holders, seen } from '../cli/holders.ts'
import { stretchLess } from '../cli/inside.ts'
import { isShown, readPage } from './page.ts'

stretchLess()

test('the publishing guide works as documented', { timeout: 240_000 }, async (t) => {
  const signers = new Holders(await t.tmp(), 'none')
  for (const signer of ['ana', 'ben', 'cem']) {
    signers.join(signer)
    cpSync('fixtures/apps/good', `${signers.folder(signer)}/site`, { recursive: true })
  }
  let count = 0
  for (const part of readPage('docs/publish.md')) {
    if (part.tag === 'sent') signers.send(part.from, part.to, ...part.names)
    if (part.tag !== 'shown') continue
    const result = await signers.type(part.by, part.command.replace('ota-publish ', ''))
    const output = seen(result).join('\n')
    const ok = isShown(output, part.expected)
    if (!ok || process.env['SHOW'] !== undefined) t.comment(`${part.command}\n${output}`)
    t.ok(ok, part.command)
    count += 1
  }
  t.ok(count >= 25, `${count} commands were run`)
})
