// The dashboard, `nodes` and `watch` follow real nodes from an empty network through a halt.
import test from 'brittle'
import { appendFile, mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { environment, start, stop } from '../../demo/processes.ts'
import { runInProcess } from '../../support/cli/in-process-cli.ts'
import { chromiumPath, openPage, screenshot } from '../../support/publisher/dashboard/browser.ts'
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

const options = { timeout: 480_000, skip: chromiumPath === undefined }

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
  const dashboard = start('ota-publish', args, {
    cwd: root,
    logFile: join(root, 'dashboard.log'),
    env: environment(viewer)
  })
  const get = async (path: string) => await (await fetch(url + path)).text()
  await until(fleet, 'the server', () => get('').then(Boolean, () => false))
  const { page, problems } = await openPage(t, url)
  const verdict = (hasText: string | RegExp) =>
    page.getByRole('status').filter({ hasText }).waitFor()
  await page.getByText('No release yet').waitFor()
  await screenshot(page, 'empty')

  const first = await writeAppRelease(testbed, '1.0.0')
  await ceremony.release(first, { plan, seeds: 0 })
  const seeder = seed(testbed)
  for (const member of fleet.members) fleet.start(member, { OTA_NODE_NAME: `web-${member.index}` })
  await verdict('1.0.0 is complete and runs on 2 of 2 nodes.')
  await until(
    fleet,
    'the first install',
    () => fleet.members.every(isSettled(first)) && webhook.events.length > 0
  )

  const bad = await writeAppRelease(testbed, '2.0.0')
  await appendFile(join(bad.folder, 'server.js'), 'console.error("db-password"); process.exit(3)')
  const release = await ceremony.release(bad, { plan: failingPlan, seeds: 1, patches: false })
  await verdict('2.0.0 was halted.')
  const outlook = await page.getByRole('region', { name: 'Outlook' }).innerText()
  t.ok(/^2\.0\.0 needs a person: it failed on web-\d.*Recommended, /s.test(outlook), outlook)
  await until(fleet, 'the halt', () =>
    fleet.members.every((member) => phaseOf(member, release) === 'halted')
  )
  await screenshot(page, 'crashed')
  const history = await page.getByRole('region', { name: 'Releases' }).innerText()
  t.ok(/2\.0\.0.*halted.*signer-[ab], signer-[ab].*1\.0\.0.*in service/s.test(history), history)
  t.absent((await get('api/fleet')).includes('db-password'), 'app output stays on the node')
  t.ok((await get('metrics')).includes('label="2.0.0",state="halted"} 1'))
  const listed = await page.getByRole('region', { name: 'Problems' }).innerText()
  t.ok(/web-\d: 2\.0\.0 failed: .*exit status 3.*ota-publish abort/s.test(listed), listed)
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
    /"2\.0\.0" +2 nodes +0 running it +halted +0 good of [12] +[12] failure/.test(watched),
    watched
  )
  t.ok(/^as of .* peers?, newest node report \d+ s ago$/m.test(watched))

  await Promise.all([fleet.stop(), stop(seeder, 8_000)])
  await verdict('The state of 2.0.0 is unknown: no peer answered.')
  await screenshot(page, 'no-peers')
  t.alike(problems, [])
  await stop(dashboard, 60_000)
  t.is(dashboard.exitCode, 143)
  await page.getByText('Disconnected').waitFor()
})
