import test from 'brittle'
import { publishProgram } from '../../../../lib/cli/publish/program.ts'
import { exempt, scenarios } from '../../../support/cli/outdated-commands.ts'

test('every command is compared from an outdated home, or has a reason not to be', (t) => {
  t.alike(
    [...Object.keys(scenarios), ...Object.keys(exempt)].toSorted(),
    publishProgram()
      .commands.map(({ name }) => name)
      .toSorted(),
    'list a new command in test/support/cli/outdated-commands.ts'
  )
})
