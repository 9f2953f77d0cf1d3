import test from 'brittle'
import { nodeProgram } from '../../lib/cli/node/program.ts'
import { publishProgram } from '../../lib/cli/publish/program.ts'
import * as steps from '../bench/commands/steps.ts'

test('the benchmark of commands times each command, or says why it does not', (t) => {
  const timed = [steps.firstSteps, steps.publisherSteps, steps.fleetSteps, steps.lastSteps].flat()
  const known = new Set<string>([
    ...timed.map(({ name }) => name.split(',')[0] ?? ''),
    ...Object.keys(steps.untimed)
  ])
  const commands = [nodeProgram(), publishProgram()].flatMap((program) =>
    program.commands.map(({ name }) => `${program.name} ${name}`)
  )
  t.alike([...known].toSorted(), commands.toSorted())
})
