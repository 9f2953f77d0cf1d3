// The page in a browser, with simulated nodes.
import test from 'brittle'
import { pageData } from '../../../lib/publisher/dashboard/page-data.ts'
import { serveDashboard } from '../../../lib/publisher/dashboard/server.ts'
import type { FleetSnapshot, NodeRow } from '../../../lib/publisher/fleet/types.ts'
import {
  chromiumPath,
  cutOffOnPhone,
  openPage,
  screenshot,
  waitForTitle
} from '../../support/publisher/dashboard/browser.ts'
import { makeFleet, makeProblem, makeRow } from '../../support/publisher/dashboard/samples.ts'
import { reservePort } from '../../support/ports.ts'

const options = { timeout: 480_000, skip: chromiumPath === undefined }
const markup = '<b id="markup">bold</b>'
const nodes = [
  ...Array.from({ length: 999 }, (_, index) =>
    makeRow(`web-${index}`, { labels: { rack: `r${index % 10}` } })
  ),
  makeRow(markup, { state: 'failed', detail: markup, labels: { a: markup } })
]
const stopped = { state: 'offline', lastState: 'running', departure: 'stopped' } as const

test('the page shows a fleet of 1,000 nodes', options, async (t) => {
  let data: FleetSnapshot = makeFleet('baking', nodes)
  const listen = {
    host: '127.0.0.1',
    port: await reservePort(),
    allowedHosts: [],
    read: () => pageData(data, makeFleet('baking').adoption)
  }
  let server = await serveDashboard(listen)
  t.teardown(() => server.close())
  const { page, problems } = await openPage(t, server.url)
  const rows = page.locator('.nodes tbody tr')
  const names = () => rows.locator('strong').allInnerTexts()
  const text = (name: string) => page.getByRole('region', { name, exact: true }).innerText()
  const button = (name: string | RegExp) => page.getByRole('button', { name })
  const leadsWith = (hasText: string) =>
    page.locator('main > :first-child').filter({ hasText }).waitFor()
  const focused = page.locator(':focus')

  // Every node is on exactly one page.
  await leadsWith('1000 of 1000 nodes serving')
  t.ok((await rows.first().innerText()).startsWith(markup), 'exceptions come first')
  t.is(await page.locator('#markup').count(), 0, 'text from nodes stays text')
  t.ok(/Stage\s+1 of 2\s+Time left\s+~15 min/.test(await text('Rollout')))
  t.ok(/0\.1 %\s+25 %.*12 ms\s+30 ms/s.test(await text('Errors and latency')))
  t.ok((await text('Trust')).includes('300 days left'))
  t.is(await page.locator('.chart canvas').count(), 1)
  await screenshot(page, 'large')
  const listed: string[] = []
  await button('Next').focus()
  for (let from = 1; from < 1_000; from += 50) {
    await page.getByText(`${from}–${from + 49} of 1,000`).waitFor()
    listed.push(...(await names()))
    await page.keyboard.press('Enter')
  }
  t.alike(listed.toSorted(), nodes.map(({ name }) => name).toSorted())
  t.is(await focused.innerText(), 'Next', 'the last page keeps the focus')
  data = makeFleet('baking', nodes.slice(0, 3))
  await leadsWith('3 of 3 nodes serving')
  t.is(await rows.count(), 3, 'a list that shrinks shows its last page')
  t.is(await focused.getAttribute('aria-label'), 'Nodes', 'the card takes over the focus')

  // A fleet that does not serve is not green.
  const absences: readonly (readonly [Partial<NodeRow>, string, string])[] = [
    [stopped, 'shut down', 'shut down'],
    [{ state: 'offline', lastState: 'running' }, 'not answering', 'offline'],
    [{ state: 'down' }, 'without a working app', 'down'],
    [{ state: 'unknown' }, 'unknown', 'unknown']
  ]
  for (const [fields, cause, state] of absences) {
    data = makeFleet('completed', [makeRow('web', { release: 'two', ...fields })])
    await leadsWith(`0 of 1 node serving (1 ${cause})`)
    t.is(await page.locator('.serving.tone-good, .nodes .tone-good').count(), 0, cause)
    t.ok(new RegExp(`^${state}\\s+\\w+`).test(await page.getByLabel('States').innerText()))
    await waitForTitle(page, `(1 ${cause})`)
  }
  const [current] = data.releases
  const older = ['a', 'b', 'c'].map((release) => ({ ...current!, release }))
  data = { ...makeFleet('completed'), releases: [current!, ...older] }
  await leadsWith('1 of 1 node serving')
  const badges = await page.locator('.history .badge').allInnerTexts()
  t.alike(badges, ['completed', 'replaced', 'replaced', 'replaced'])

  // Problems come with one command, and fit on a phone.
  const label = `2.0.0-${'nightly'.repeat(8)}`
  const long = makeRow('x'.repeat(64), { ...stopped, version: label, detail: 'y'.repeat(200) })
  const fleet = makeFleet('baking', [long, ...nodes.slice(-3)])
  const retired = makeRow('retired', { member: false, revoked: true })
  data = {
    ...fleet,
    nodes: [...fleet.nodes, retired],
    problems: [markup, ...Array.from({ length: 7 }, (_, i) => `web-${i + 500}`)].map(makeProblem),
    rollouts: [{ ...fleet.rollouts[0]!, label }],
    releases: [{ ...fleet.releases[0]!, label }]
  }
  await page.locator('main > :nth-child(2)').filter({ hasText: '8 problems' }).waitFor()
  t.ok((await text('Problems')).includes('bold</b>: 25.0 % of requests fail'))
  t.is(await page.locator('#markup').count(), 0)
  t.alike(await page.locator('code').allInnerTexts(), ['ota-publish abort two'])
  await page.getByRole('region', { name: 'Serving', exact: true }).focus()
  await page.keyboard.press('Tab')
  t.is(await page.evaluate('String(getSelection()).trim()'), 'ota-publish abort two')
  t.ok(/revoked/.test(await rows.filter({ hasText: 'retired' }).innerText()))
  await screenshot(page, 'problems')
  t.alike(await cutOffOnPhone(page, 'problems'), [])

  // The search covers every channel and each state.
  const pace = { awaits: { kind: 'shadow' } } as NonNullable<NodeRow['pace']>
  const mail = makeRow('mail-1', { channel: 'staging', state: 'upgrading', pace })
  const [stable, staging] = [makeFleet('baking', nodes), makeFleet('baking', [mail])]
  data = {
    ...stable,
    nodes: [...nodes, mail],
    rollouts: [...stable.rollouts, { ...staging.rollouts[0]!, channel: 'staging' }],
    problems: [{ ...makeProblem('mail-1'), channel: 'staging', severity: 'warning' }]
  }
  await page.getByText('1 node on staging').waitFor()
  t.is(await rows.count(), 1, 'it shows the channel with a problem, and only its nodes')
  await button(/^stable/).click()
  await page.getByText('1,000 nodes on stable').waitFor()
  await page.getByRole('searchbox').fill('testing')
  await page.getByText('1,001 nodes').waitFor()
  t.alike(await names(), ['mail-1'])
  await page.getByRole('searchbox').fill('RACK=r7 ')
  await page.getByText('1–50 of 100').waitFor()
  data = { ...makeFleet('halted', nodes), sample: true, total: 5_000 }
  await page.getByText('A random sample of 1,000 of about 5,000 nodes').waitFor()
  await page.keyboard.type('web-99')
  t.alike(await names(), ['web-997'], 'updates keep query and focus')
  await button('not upgraded').click()
  await page.getByText('No node matches').waitFor()
  t.alike(problems, [])

  await server.close()
  await waitForTitle(page, 'Disconnected')
  server = await serveDashboard(listen)
  await page.getByText('Live', { exact: true }).waitFor()
})
