import * as fs from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { fromText } from '../../../lib/core/base/bytes.ts'
import { openContext } from '../../../lib/publisher/open-context.ts'

test("writing a file leaves the user's FILE.tmp alone, and an error names the file", async (t) => {
  const folder = await t.tmp()
  const { disk } = openContext(join(folder, 'home'), {})
  const path = join(folder, 'notes')
  fs.writeFileSync(`${path}.tmp`, 'draft')
  await disk.writeDurable(path, fromText('output'))
  t.alike(fs.readdirSync(folder).toSorted(), ['notes', 'notes.tmp'])
  t.is(fs.readFileSync(`${path}.tmp`, 'utf8'), 'draft')
  await t.exception(disk.writeDurable(join(folder, 'no/such'), fromText('')), /no\/such"/)
})
