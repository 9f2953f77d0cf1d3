// What an outdated home has drafted without peers is checked again before it is published.
import { readFileSync } from 'node:fs'
import test from 'brittle'
import { createPublisher } from '../../../../lib/publisher/api/publisher.ts'
import { useFastKeyDerivation, type InProcessCli } from '../../../support/cli/in-process-cli.ts'
import { OutdatedNetwork, stateOf, words } from '../../../support/cli/outdated-network.ts'

useFastKeyDerivation()

const read = (path: string) => ({ text: readFileSync(path, 'utf8') })

test('an outdated draft is not published', { timeout: 600_000 }, async (t) => {
  const network = await OutdatedNetwork.create(t)
  const { team } = network
  for (let times = 0; times < 2; times++) await network.decide('ci', 'env set PASSWORD file:value')
  await network.release('ci', 'preview', '--channel pr-1')
  const fleet = await stateOf(team.person('ci').home)
  const run = async (cli: InProcessCli, command: string) => {
    const { lines, stderr } = await cli.run(...team.expandPaths(...words(command)), '-y', '--json')
    return { code: lines.at(-1)?.code, stderr }
  }
  const hasSigned = async ({ home }: InProcessCli) =>
    [...(await stateOf(home)).held.keys()].some((id) => !fleet.held.has(id))
  const draft = async (command: string) => {
    const cli = await network.owner('outdated')
    const [request, answer] = [`${cli.home}/request`, `${cli.home}/answer`]
    const { code, stderr } = await run(cli, `${command} -o ${request}`)
    t.is(code, null, `${command} writes a request without a peer`)
    t.ok(stderr.includes('no peer answered, so this home may lack'), stderr)
    await run(cli, `sign ${request} -o ${answer} --alone`)
    return { cli, request, answer }
  }

  const outdated = [
    ['trust revoke ci', 'does not keep the changes of PASSWORD'],
    ['retire pr-1', 'pr-1 has the later release "preview"'],
    ['env set PASSWORD file:value', 'another change has set PASSWORD since']
  ] as const
  await Promise.all(
    outdated.map(async ([command, reason]) => {
      const { cli, request, answer } = await draft(command)
      const drop = command.startsWith('trust') ? '--drop preview' : ''
      const commit = `commit ${request} ${answer} ${drop}`
      const { code, stderr } = await network.withPeer((peer) =>
        run(cli, `${commit} --seeds 1 --peers ${peer}`)
      )
      t.is(code, 'OUTDATED_DRAFT', stderr)
      t.ok(stderr.includes(reason), reason)
      t.absent(await hasSigned(cli), 'nothing is stored')
      const alone = await run(cli, `${commit} --alone`)
      t.is(alone.code, drop === '' ? 'OUTDATED_DRAFT' : null, '--alone only warns of a trust')
      t.ok(alone.stderr.includes(reason))
    })
  )

  const other = await draft('env set OTHER file:value')
  const commit = `commit ${other.request} ${other.answer} --seeds 1`
  const { code } = await network.withPeer((peer) => run(other.cli, `${commit} --peers ${peer}`))
  t.is(code, null, 'a change of another name still counts')

  const { cli, request, answer } = await draft('retire pr-1')
  await network.withPeer(async (peer) => {
    const options = { peers: [peer], bootstrap: [], host: '127.0.0.1' }
    const publisher = createPublisher({ home: cli.home, network: options })
    await t.exception(publisher.commit(read(request), [read(answer)]), /is outdated/, 'the library')
  })

  for (const command of [
    'trust revoke ci --key me -o file:unused',
    'retire pr-1 --key me -o file:unused',
    'env set A file:value --key me -o file:unused',
    'env set A file:value --key me --channel new --wait -o file:unused',
    'promote first --to pr-1'
  ]) {
    const lonely = await network.owner('outdated')
    const result = await run(lonely, `${command} --timeout 1s`)
    t.is(result.code, 'NO_PEERS', `${command} refuses if no peer answers: ${result.stderr}`)
    t.absent(await hasSigned(lonely), 'nothing is stored')
  }
})
