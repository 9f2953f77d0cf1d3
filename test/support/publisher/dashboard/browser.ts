import type { TestContext } from 'brittle'
import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { chromium, type Page } from 'playwright-core'
import { waitFor } from '../../wait.ts'

/** Undefined if Chromium is not installed. */
export const chromiumPath = (process.env['PATH'] ?? '')
  .split(delimiter)
  .flatMap((folder) => ['chromium', 'chromium-browser'].map((name) => join(folder, name)))
  .find((path) => existsSync(path))

/** Opens `url`. `problems` collects exceptions, console errors and requests to other origins. */
export async function openPage(t: Pick<TestContext, 'teardown'>, url: string) {
  const browser = await chromium.launch({
    executablePath: chromiumPath!,
    // Playwright already disables background networking, component updates and sync.
    args: [
      '--disable-gpu',
      '--disable-quic',
      '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'
    ]
  })
  t.teardown(() => browser.close())
  const page = await browser.newPage({ viewport: { width: 1280, height: 800 }, locale: 'en-US' })
  page.setDefaultTimeout(120_000)
  const problems: string[] = []
  page.on('pageerror', ({ message }) => problems.push(message))
  page.on('console', (message) => {
    if (message.type() === 'error') problems.push(message.text())
  })
  page.on('request', (request) => {
    if (!request.url().startsWith(url)) problems.push(request.url())
  })
  await page.goto(url)
  return { page, problems }
}

/** Saves a screenshot if `UPSWELL_SCREENSHOTS` names a folder. */
export async function screenshot(page: Page, name: string): Promise<void> {
  const folder = process.env['UPSWELL_SCREENSHOTS']
  if (folder) await page.screenshot({ path: join(folder, `dashboard-${name}.png`), fullPage: true })
}

export async function waitForTitle(page: Page, part: string): Promise<void> {
  const hasIt = async () => (await page.title()).includes(part)
  await waitFor(`"${part}" in the title`, hasIt, { timeoutMs: 120_000 })
}

/** The texts that do not fit into the width of a phone. */
export async function cutOffOnPhone(page: Page, name: string): Promise<readonly string[]> {
  const desktop = page.viewportSize()!
  await page.setViewportSize({ width: 390, height: 800 })
  // The chart has its new size after the next frame.
  await page.evaluate(
    'new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))'
  )
  const outside: string[] = await page.evaluate(`[...document.querySelectorAll('body *')]
    .filter((one) => one.getBoundingClientRect().right > 390).map((one) => one.textContent)`)
  await screenshot(page, `${name}-phone`)
  await page.setViewportSize(desktop)
  return outside
}
