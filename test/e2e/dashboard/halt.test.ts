// The dashboard, `nodes` and `watch` follow real nodes from an empty network through a shutdown, a power
// failure and a halt.
import test from 'brittle'
import { globSync, readFileSync } from 'node:fs'
import { appendFile, mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import type { DashboardData } from '../../../lib/publisher/fleet/types.ts'
import type { Member } from '../../demo/fleet.ts'
import { environment, run, start, stop } from '../../demo/processes.ts'
import { runInProcess } from '../../support/cli/in-process-cli.ts'
import { killProcesses } from '../../support/daemon/running-node.ts'
import {
  chromiumPath,
  cutOffOnPhone,
  openPage,
  screenshot,
  waitForTitle
} from '../../support/publisher/dashboard/browser.ts'
import { receiveWebhooks } from '../../support/publisher/dashboard/webhook-receiver.ts'
import { publishInProcess } from '../../support/fleet/in-process-publisher.ts'
import {
  createTestFleet,
  failingPlan,
  isSettled,
  phaseOf,
  plan,
  seed,
  until,
  writeAppRelease
} from '../../support/fleet/test-fleet.ts'
import { reservePort } from '../../support/ports.ts'

const options = { timeout: 720_000, skip: chromiumPath === undefined }
const quit = ({ home }: Member) => run('ota-node', ['quit', '--home', home], { cwd: home })

test('the views follow a fleet through a halt', options, async (t) => {
  const testbed = await createTestFleet(t, 2, ['--label', 'region=eu'])
  const { ceremony, fleet, root } = testbed
  const webhook = await receiveWebhooks(t)
  const viewer = { ...ceremony.publisher, home: join(root, 'viewer') }
  await mkdir(viewer.home)
  await publishInProcess(viewer, [
    'join',
    ceremony.join,
    '--bootstrap',
    'none',
    '--host',
    '127.0.0.1'
  ])
  const port = await reservePort()
  const url = `http://127.0.0.1:${port}/`
  const args = ['dashboard', '--listen', `${port}`, '--webhook', webhook.url, ...ceremony.network]
  const spawnOptions = { cwd: root, logFile: join(root, 'dashboard.log'), env: environment(viewer) }
  let dashboard = start('ota-publish', args, spawnOptions)
  const get = async (path: string) => await (await fetch(url + path)).text()
  await until(fleet, 'the server', () => get('').then(Boolean, () => false))
  const { page, problems } = await openPage(t, url)
  const verdict = (hasText: string | RegExp) =>
    page.getByRole('status').filter({ hasText }).waitFor()
  const text = (name: string) => page.getByRole('region', { name, exact: true }).innerText()
  const green = page.locator('.serving.tone-good, .rollout.tone-good, .badge.tone-good')
  const startNode = (member: Member) =>
    fleet.start(member, { OTA_NODE_NAME: `web-${member.index}` })
  await page.getByText('No release yet').waitFor()
  await screenshot(page, 'empty')

  const first = await writeAppRelease(testbed, '1.0.0')
  await ceremony.release(first, { plan, seeds: 0 })
  let seeder = seed(testbed)
  fleet.members.forEach(startNode)
  await verdict('1.0.0 is complete')
  await until(
    fleet,
    'the first install',
    () => fleet.members.every(isSettled(first)) && webhook.events.length > 0
  )

  await verdict('2 of 2 nodes serving')
  await screenshot(page, 'complete')

  // A goodbye counts long before its report would be too old.
  const [stopped, crashed] = fleet.members as [Member, Member]
  await quit(stopped)
  await verdict('1 of 2 nodes serving (1 shut down)')
  const read = async () => JSON.parse(await get('api/fleet')) as DashboardData
  t.ok((await read()).nodes[0]!.ageMs < 20_000)

  // The power fails everywhere, and only the seeder and the dashboard return.
  const isSaved = () =>
    globSync(join(viewer.home, '**/nodes.json')).some((path) =>
      readFileSync(path, 'utf8').includes('"hasStopped":true')
    )
  await until(fleet, 'the saved list', isSaved)
  crashed.launcher!.kill('SIGKILL')
  killProcesses(crashed.home)
  await Promise.all([stop(dashboard, 0), stop(seeder, 0)])
  await page.getByText('Disconnected').waitFor()
  await waitForTitle(page, 'Disconnected')
  seeder = seed(testbed)
  dashboard = start('ota-publish', args, spawnOptions)
  const seen = new Set<string>()
  await until(fleet, 'the lost node', async () => {
    const data = await read().catch(() => null)
    for (const { state } of data?.nodes ?? []) seen.add(state)
    return data?.nodes[1]?.state === 'offline' && data.nodes[1].departure === 'lost'
  })
  t.alike(
    [...seen].toSorted(),
    ['offline', 'unknown'].slice(0, seen.size),
    'no old report is shown'
  )
  await verdict('0 of 2 nodes serving (1 shut down, 1 not answering)')
  t.ok(/web-1\s+offline\s+1\.0\.0/.test(await text('Nodes')), 'it remembers the lost node')
  t.is(await green.count(), 0, 'nothing is green')
  t.ok((await get('metrics')).includes('serving_nodes{channel="stable"} 0'))
  await screenshot(page, 'not-serving')
  t.alike(await cutOffOnPhone(page, 'not-serving'), [])
  problems.length = 0
  fleet.members.forEach(startNode)
  await verdict('2 of 2 nodes serving')

  const bad = await writeAppRelease(testbed, '2.0.0')
  await appendFile(join(bad.folder, 'server.js'), 'console.error("db-password"); process.exit(3)')
  const release = await ceremony.release(bad, { plan: failingPlan, seeds: 1, patches: false })
  await verdict('2.0.0 was halted')
  // The node's status, which names it, can arrive after the report that halts the rollout.
  await page
    .getByRole('region', { name: 'Outlook', exact: true })
    .getByText('it failed on')
    .waitFor()
  const outlook = await text('Outlook')
  t.ok(/^2\.0\.0 needs a person: it failed on web-\d.*ota-publish /s.test(outlook), outlook)
  await until(fleet, 'the halt', () =>
    fleet.members.every((member) => phaseOf(member, release) === 'halted')
  )
  await verdict('2 of 2 nodes serving')
  await screenshot(page, 'crashed')
  t.alike(await cutOffOnPhone(page, 'crashed'), [])
  t.ok(
    /web-\d\s+(not upgraded|rolled back)\s+1\.0\.0/.test(await text('Nodes')),
    await text('Nodes')
  )
  const commands = await page.locator('code').allInnerTexts()
  t.alike(commands, [...new Set(commands)], 'no command is repeated')
  const history = await text('Releases')
  t.ok(/2\.0\.0.*halted.*signer-[ab], signer-[ab].*1\.0\.0.*completed/s.test(history), history)
  t.absent((await get('api/fleet')).includes('db-password'), 'app output stays on the node')
  t.ok((await get('metrics')).includes('label="2.0.0",state="halted"} 1'))
  const listed = await text('Problems')
  t.ok(/web-\d.*exit status 3/s.test(listed) && !listed.includes('abort'), listed)
  const ofReleases = () => webhook.events.filter(({ label }) => label !== undefined)
  await until(fleet, 'the webhook', () => ofReleases().length > 1)
  t.alike(
    ofReleases().map(({ event, label }) => `${event} ${label}`),
    ['completed 1.0.0', 'halted 2.0.0']
  )
  t.is(ofReleases()[1]?.outlook?.needsPerson, true)
  await until(fleet, 'the list in the webhook', () => webhook.events.some((one) => one.problems))

  // These commands join after the halt, in the home of the running seeder.
  const view = async (...command: string[]) => {
    const argv = [...command, ...ceremony.network, '--timeout', '60s']
    const { stdout, stderr } = await runInProcess(argv, {
      env: environment(ceremony.publisher),
      passphrase: ''
    })
    return stdout || stderr
  }
  const [nodes, watched] = await Promise.all([
    view('nodes', '--state', 'failed', '--label', 'region=eu'),
    view('watch', '--once')
  ])
  t.ok(
    /^web-\d .* region=eu\S* +1\.0\.0 +failed +\d+ s ago +2\.0\.0: .*exit status 3/m.test(nodes),
    nodes
  )
  t.ok(
    /^nodes +2 of 2 serving.*^rollout +2\.0\.0 was halted: .* on web-\d/ms.test(watched),
    watched
  )
  t.ok(/^as of .* peers?, newest node report \d+ s ago$/m.test(watched))

  await Promise.all(fleet.members.map(quit))
  await verdict('0 of 2 nodes serving (2 shut down)')
  t.ok(/2\.0\.0: .*exit status 3/.test(await text('Nodes')), 'a stopped node keeps its failure')
  await screenshot(page, 'stopped')
  await stop(seeder, 8_000)
  await page.getByText('No peer is connected').waitFor()
  await screenshot(page, 'no-peers')
  t.alike(problems, [])
  await stop(dashboard, 60_000)
  t.is(dashboard.exitCode, 143)
  await page.getByText('Disconnected').waitFor()
})
