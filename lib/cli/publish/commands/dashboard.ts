import { errorMessage, OtaError } from '../../../core/base/errors.ts'
import { sleep } from '../../../core/base/sleep.ts'
import { MINUTE, SECOND } from '../../../core/base/units.ts'
import { parseUrl } from '../../../core/base/url-login.ts'
import { pageData } from '../../../publisher/dashboard/page-data.ts'
import { currentEvents } from '../../../publisher/dashboard/events.ts'
import { ProblemEvents } from '../../../publisher/dashboard/problem-events.ts'
import { serveDashboard, type ServerOptions } from '../../../publisher/dashboard/server.ts'
import { webhookFormats } from '../../../publisher/dashboard/webhook-formats.ts'
import { signingKey } from '../../../publisher/dashboard/webhook-request.ts'
import { Webhook, type WebhookOptions } from '../../../publisher/dashboard/webhook.ts'
import { takeSnapshot } from '../../../publisher/fleet/snapshot.ts'
import type { DashboardData } from '../../../publisher/fleet/types.ts'
import { recordFailures } from '../../../publisher/guards/failed-releases.ts'
import { withObserver } from '../../../publisher/fleet/with-observer.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { online } from '../network-options.ts'
import { openHome } from '../home.ts'
import { revokesVersion } from '../../../core/trust/revocations.ts'
import { sentences } from '../../../core/records/released-sentences.ts'

/** Events wait this long after startup, so that they do not describe an outdated home. */
const syncMs = 8 * SECOND
/** How often a fleet without rollouts and problems is looked at. A request gets a current view. */
const restMs = 5 * SECOND
/** How often an unchanged list of nodes is saved. After a crash, "last seen" can be this much too early. */
const rememberMs = 10 * MINUTE

/** `dashboard`: serves the fleet's page and metrics, and calls the webhook, until it is stopped. */
export async function dashboard(context: CommandContext): Promise<CommandResult> {
  const { out, signal } = context
  const listen = readListenOptions(context)
  const webhookOptions = readWebhookOptions(context)
  if (context.flags.has('install'))
    return await (await import('../monitor/install.ts')).installMonitor(context, webhookOptions)
  const home = await online(context, await openHome(context))
  const { publisher, authority } = home
  const { clock } = publisher
  if (context.dryRun) return { message: 'would serve the dashboard' }
  const warn = (text: string): void => out.warn(text)
  const webhook = webhookOptions && (await Webhook.open({ ...publisher, warn }, webhookOptions))
  return await withObserver(context, home, async ({ observer, peer }) => {
    let data = pageData(takeSnapshot(observer, authority.trustState), {})
    const startedMs = clock.steadyMs()
    let lookedMs = startedMs
    const look = (): DashboardData => {
      lookedMs = clock.steadyMs()
      const fleet = takeSnapshot(observer, authority.trustState, lookedMs - startedMs)
      return (data = pageData(fleet, data.adoption))
    }
    const read = (): DashboardData => (clock.steadyMs() - lookedMs > SECOND ? look() : data)
    const server = await serveDashboard({ ...listen, read })
    const { url } = server
    let before = data
    const problemEvents = new ProblemEvents()
    let remembered = { nodes: '', atMs: -Infinity }
    let revokes = revokesVersion(authority.trustState)
    try {
      if (!server.isLoopback)
        warn('the dashboard has no login: anyone who can reach it can read it')
      out.result('dashboard', { url }, `${sentences.dashboard}${url} (Ctrl-C stops it)`)
      while (!signal.aborted) {
        if (revokes !== revokesVersion(authority.trustState)) {
          revokes = revokesVersion(authority.trustState)
          await observer.load()
        }
        const { trustState } = authority
        const fleet = look()
        const isSynced = lookedMs - startedMs >= syncMs
        if (webhook !== null && isSynced) {
          const sent = currentEvents(fleet, before).filter((event) => webhook.send(event))
          const isListed = sent.some(({ problems }) => problems !== undefined)
          const event = problemEvents.next(fleet, clock.steadyMs(), isListed)
          if (event !== null) webhook.send(event)
        }
        if (fleet.rollouts.some(({ state, failures }) => state === 'halted' || failures > 0))
          await recordFailures(publisher, authority.trustState, observer, observer.poll())
        // After a power failure, only this home can tell that a node has not returned.
        const nodes = fleet.nodes.map((node) => [node.key, node.release, node.departure]).join()
        if (lookedMs - remembered.atMs >= (nodes === remembered.nodes ? rememberMs : restMs)) {
          remembered = { nodes, atMs: lookedMs }
          await peer.rememberNodes().catch((error: unknown) => warn(errorMessage(error)))
          await observer.load()
        }
        before = fleet
        const endMs = clock.steadyMs() + (isSynced && isAtRest(fleet) ? restMs : 0)
        do await sleep(clock, SECOND, signal)
        while (!signal.aborted && authority.trustState === trustState && clock.steadyMs() < endMs)
      }
      return { data: { url } }
    } finally {
      await Promise.all([server.close(), webhook?.close()])
    }
  })
}

function isAtRest({ problems, rollouts }: DashboardData): boolean {
  return problems.length === 0 && rollouts.every(({ state }) => state === 'completed')
}

function readListenOptions({ flags }: CommandContext): Omit<ServerOptions, 'read'> {
  const text = flags.text('listen') ?? '7480'
  const [, ipv6, name, digits] = /^(?:(?:\[([\da-f:.]+)\]|([\w.-]+)):)?(\d{1,5})$/i.exec(text) ?? []
  if (digits === undefined || Number(digits) > 65_535) {
    throw new OtaError('USAGE', `--listen must be PORT or HOST:PORT, got "${text}"`)
  }
  const allowedHosts = flags.commaList('allow-host')
  const invalid = allowedHosts.find((host) => !/^[\w.-]+$/.test(host))
  if (invalid !== undefined) {
    throw new OtaError('USAGE', `--allow-host must be a host name without a port, got "${invalid}"`)
  }
  return { host: ipv6 ?? name ?? '127.0.0.1', port: Number(digits), allowedHosts }
}

function readWebhookOptions({ flags, terminal: { env } }: CommandContext): WebhookOptions | null {
  const text = flags.text('webhook') ?? (env['OTA_WEBHOOK_URL'] || null)
  const format = flags.choice('webhook-format', webhookFormats)
  if (text === null) {
    if (format === null) return null
    throw new OtaError('USAGE', '--webhook-format needs --webhook or OTA_WEBHOOK_URL')
  }
  const url = parseUrl(text)
  if (!/^https?:\/\//i.test(text) || url === null) {
    throw new OtaError('USAGE', 'the webhook must be an http:// or https:// URL')
  }
  const secret = env['OTA_WEBHOOK_SECRET']?.trim() ?? ''
  return { url, format, key: secret === '' ? null : signingKey(secret) }
}
