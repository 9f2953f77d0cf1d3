// Tests wrapping help text to the terminal width.
import test from 'brittle'
import { commandPage, overviewPage, wrapHelp } from '../../../../lib/cli/shared/help.ts'
import { nodeProgram } from '../../../../lib/cli/node/program.ts'
import { publishProgram } from '../../../../lib/cli/publish/program.ts'

const page = `Usage: ota-test pack TREE [--platform P] [--patch-from RELEASE]...
                      [-o PACK]

Reads a folder as it will be released. Nothing
is uploaded.
  --platform P       default this machine's, as
                     linux-x64
  -o, --output PACK  default NAME.pack

Example:
    $ ota-test pack ./a-folder-with-a-long-name -o app.pack
`

test('help is wrapped to the width, except for examples', (t) => {
  t.is(
    wrapHelp(page, 44),
    `Usage: ota-test pack TREE [--platform P]
           [--patch-from RELEASE]...
           [-o PACK]

Reads a folder as it will be released.
Nothing is uploaded.
  --platform P       default this machine's,
                     as linux-x64
  -o, --output PACK  default NAME.pack

Example:
    $ ota-test pack ./a-folder-with-a-long-name -o app.pack`
  )
})

test('every help page fits 80 columns without losing words', (t) => {
  const pages = [nodeProgram(), publishProgram()].flatMap(({ name, overview, commands }) => [
    overviewPage(overview),
    ...commands.map((command) => commandPage(name, command))
  ])
  t.ok(pages.length > 60, `${pages.length} pages`)
  for (const text of pages) {
    const fitted = wrapHelp(text, 80)
    const wide = fitted.split('\n').find((line) => line.length > 80 && !/^ *\$ /.test(line))
    t.absent(wide, wide)
    t.alike(fitted.split(/\s+/), text.trimEnd().split(/\s+/))
  }
})
