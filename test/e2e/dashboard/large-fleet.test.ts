import test from 'brittle'
import { serveDashboard } from '../../../lib/publisher/dashboard/server.ts'
import { chromiumPath, openPage, screenshot } from '../../support/publisher/dashboard/browser.ts'
import { makeFleet, makeProblem, makeRow } from '../../support/publisher/dashboard/samples.ts'
import { reservePort } from '../../support/ports.ts'

const options = { timeout: 240_000, skip: chromiumPath === undefined }

test('the page searches and updates 1,000 nodes, and reconnects', options, async (t) => {
  const markup = '<b id="markup">bold</b>'
  const nodes = Array.from({ length: 999 }, (_, index) =>
    makeRow(`web-${index}`, { labels: { rack: `r${index % 10}` } })
  )
  nodes.push(makeRow(markup, { state: 'failed', detail: markup, labels: { a: markup } }))
  let data = makeFleet('baking', nodes)
  const listen = {
    host: '127.0.0.1',
    port: await reservePort(),
    allowedHosts: [],
    read: () => data
  }
  let server = await serveDashboard(listen)
  t.teardown(() => server.close())
  const { page, problems } = await openPage(t, server.url)
  const rows = page.locator('.nodes tbody tr')
  const text = (name: string) => page.getByRole('region', { name }).innerText()

  await page.getByText('1–50 of 1,000').waitFor()
  t.is(await rows.count(), 50, 'rendering does not grow with the fleet')
  t.ok((await rows.first().innerText()).startsWith(markup), 'failed nodes come first')
  t.is(await page.locator('#markup').count(), 0, 'text from nodes stays text')
  t.ok(/Stage\s+1 of 2\s+Time left\s+~15 min/.test(await text('Rollout')))
  t.ok(/0\.1 %\s+25 %.*12 ms\s+30 ms/s.test(await text('Errors and latency')))
  t.ok((await text('Trust')).includes('300 days left'))
  t.is(await page.locator('.chart canvas').count(), 1)
  await page.getByRole('button', { name: 'Next' }).click()
  await page.getByText('51–100 of 1,000').waitFor()
  await screenshot(page, 'large')

  t.is(await page.getByRole('region', { name: 'Problems' }).count(), 0)
  const [production] = data.rollouts
  const staging = { ...production!, channel: 'staging', label: '3.0.0', nodes: 1 }
  data = {
    ...data,
    nodes: nodes.with(0, makeRow('retired', { member: false, revoked: true })),
    problems: [markup, ...Array.from({ length: 7 }, (_, i) => `web-${i + 500}`)].map(makeProblem),
    rollouts: [staging, { ...production!, troubled: 8 }],
    releases: [{ ...data.releases[0]!, channel: 'staging' }]
  }
  await page.locator('main > :first-child').filter({ hasText: '8 problems' }).waitFor()
  t.ok(/bold<\/b>: 25\.0 % of requests fail.*ota-publish abort two/s.test(await text('Problems')))
  t.is(await page.locator('#markup').count(), 0)
  t.ok(
    /Channel stable.*failing.*Failing\s+8/s.test(await text('Rollout')),
    'not the newest channel'
  )
  await page.getByRole('button', { name: 'Previous' }).click()
  await rows.first().filter({ hasText: 'web-500' }).waitFor()
  t.ok(/revoked/.test(await rows.filter({ hasText: 'retired' }).innerText()))
  await screenshot(page, 'problems')
  data = {
    ...data,
    nodes: [...nodes, makeRow('mail-1', { channel: 'staging' })],
    problems: [{ ...makeProblem('mail-1'), channel: 'staging', severity: 'warning' }]
  }
  await page.getByText('1 node on staging').waitFor()
  t.is(await rows.count(), 1, 'it shows the channel with a problem, and only its nodes')
  await page.getByRole('button', { name: /^stable/ }).click()
  await page.getByText('1,000 nodes on stable').waitFor()
  data = makeFleet('baking', nodes)

  await page.getByRole('searchbox').pressSequentially('RACK=r7 ')
  await page.getByText('1–50 of 100').waitFor()
  data = { ...makeFleet('halted', nodes), sample: true, total: 5_000 }
  await page.getByText('A random sample of 1,000 of about 5,000 nodes').waitFor()
  await page.keyboard.type('web-99')
  t.alike(await rows.locator('strong').allInnerTexts(), ['web-997'], 'updates keep query and focus')
  await page.getByRole('button', { name: 'failed' }).click()
  await page.getByText('No node matches').waitFor()
  t.alike(problems, [])

  await server.close()
  await page.getByText('Disconnected').waitFor()
  server = await serveDashboard(listen)
  await page.getByText('Live', { exact: true }).waitFor()
})
