// Sends events to receivers on loopback.
import test, { type TestContext } from 'brittle'
import { createServer, type IncomingHttpHeaders } from 'node:http'
import { text as readText } from 'node:stream/consumers'
import type { Clock } from '../../../../lib/core/base/ports.ts'
import { currentEvents, type FleetEvent } from '../../../../lib/publisher/dashboard/events.ts'
import { formatOfUrl, webhookBody } from '../../../../lib/publisher/dashboard/webhook-formats.ts'
import { signingKey } from '../../../../lib/publisher/dashboard/webhook-request.ts'
import { Webhook, type WebhookOptions } from '../../../../lib/publisher/dashboard/webhook.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { pathsInHome } from '../../../../lib/publisher/context.ts'
import { runInProcess } from '../../../support/cli/in-process-cli.ts'
import { chatServices, type Reply } from '../../../support/publisher/dashboard/chat-services.ts'
import { makeFleet } from '../../../support/publisher/dashboard/samples.ts'
import { listenOnFreePort } from '../../../support/ports.ts'
import { waitFor } from '../../../support/wait.ts'

const halted = makeFleet('halted')
const event = currentEvents(halted, halted)[0]!
const second = { ...event, id: 'aborted/two/0', text: 'second' }
const lead = `${event.text}. 1 of 1 node serving`
const saying = (text: string): FleetEvent => ({ ...event, headline: { ...event.headline!, text } })
const startMs = 1_700_000_000_000

const paths = {
  slack: '/services/T01/B02/token',
  mattermost: `/chat/hooks/${'a1'.repeat(13)}`,
  discord: `/api/webhooks/${'1'.repeat(18)}/to-ken?thread_id=1`,
  teams: '/webhookb2/a@b/IncomingWebhook/c/d'
}
const services = ['slack', 'mattermost', 'discord', 'teams'] as const

interface Request {
  readonly body: string
  readonly headers: IncomingHttpHeaders
  readonly afterMs: number
  readonly reply: Reply
}

/** A clock that jumps to the end of each wait. */
function skippingClock(): Clock {
  let nowMs = startMs
  return {
    wallMs: () => nowMs,
    steadyMs: () => nowMs,
    after(delayMs, fn) {
      const atMs = nowMs + delayMs
      const timer = setTimeout(() => {
        nowMs = Math.max(nowMs, atMs)
        fn()
      }, 5)
      return () => clearTimeout(timer)
    }
  }
}

async function startReceiver(
  t: TestContext,
  path: string,
  answer: (body: string, index: number) => Reply
) {
  const clock = skippingClock()
  const requests: Request[] = []
  const warnings: string[] = []
  const server = createServer((request, response) => {
    void readText(request).then((body) => {
      const reply = answer(body, requests.length)
      requests.push({ body, headers: request.headers, afterMs: clock.wallMs() - startMs, reply })
      response.writeHead(reply.status, reply.headers).end(reply.body)
    })
  })
  const port = await listenOnFreePort(server)
  t.teardown(() => server.close())
  const url = new URL(`http://127.0.0.1:${port}${path}`)
  const warn = (text: string) => warnings.push(text.replace(`webhook to ${url.host} `, ''))
  const deps = { clock, disk: realDisk(), paths: pathsInHome(await t.tmp()), warn }
  const open = (options: Partial<WebhookOptions> = {}) =>
    Webhook.open(deps, { url, format: null, key: null, ...options })
  /** Sends `events`, and stops once the receiver has had `count` requests in all. */
  async function send(events: readonly FleetEvent[], count: number, options = {}): Promise<void> {
    const webhook = await open(options)
    for (const item of events) webhook.send(item)
    await waitFor(`${count} requests`, () => requests.length >= count)
    await webhook.close()
  }
  return { requests, warnings, open, send }
}

const failFirst = (reply: Reply) => (_: string, index: number) =>
  index === 0 ? reply : { status: 204 }

test('an event is retried until accepted and not repeated after a restart', async (t) => {
  const { requests, warnings, send } = await startReceiver(t, '/token', failFirst({ status: 503 }))
  await send([event, event], 2)
  await send([event, second], 3)
  t.alike(
    requests.map(({ body }) => body),
    [event, event, second].map((sent) => JSON.stringify(sent))
  )
  t.alike(warnings, ['failed: HTTP status 503; retrying in 1 s'])
  t.absent(requests[0]!.headers['webhook-signature'])
})

test('each chat service accepts its format at once, a second apart', async (t) => {
  for (const service of services) {
    const { requests, warnings, send } = await startReceiver(
      t,
      paths[service],
      chatServices[service]
    )
    await send([event, second], 2)
    t.is(requests[0]!.reply.shown, `${lead}. 2.0.0 was halted`, service)
    t.is(requests[1]!.afterMs, 1_000)
    t.alike(warnings, [])
  }
})

test('mentions, links and markup are shown as text', (t) => {
  const summary = [
    '<!channel> <@U1> <@&12> @everyone @here @all <at>ops</at> ~town-square &amp;',
    '*a* __b__ `c` ||d|| \\* [e](https://example.test) <http://example.test|f> www.example.test',
    '# g {{DATE(2020-01-01T00:00:00Z)}}'
  ].join('\n')
  for (const service of services) {
    const { shown, active } = chatServices[service](webhookBody(service, saying(summary)))
    t.alike(active, [], service)
    t.is(shown?.replaceAll('\u200b', ''), `${lead}. ${summary.replaceAll('\n', ' ')}`)
  }
})

test('a long message is cut between escapes and characters', (t) => {
  for (const service of services) {
    for (const char of ['<', '*', '😀']) {
      const summary = char.repeat(50_000)
      const { shown = '' } = chatServices[service](webhookBody(service, saying(summary)))
      t.is(shown.replaceAll(char, ''), `${lead}. …`, `${service} ${char}`)
    }
  }
})

test('only the URLs of chat services change the format', (t) => {
  const id = '1'.repeat(19)
  const formats = {
    'hooks.slack.com/services/E1/B1/x': 'slack',
    'hooks.slack.com/triggers/T1/2/x': 'json',
    [`discord.com/api/v10/webhooks/${id}/x/`]: 'discord',
    [`discord.com/api/webhooks/${id}/x/slack`]: 'slack',
    'example.webhook.office.com/webhookb2/x': 'teams',
    'example.logic.azure.com/workflows/1f/triggers/manual/paths/invoke?sig=x': 'workflow',
    'example.test/powerautomate/automations/direct/workflows/1f/triggers/manual/paths/invoke':
      'workflow',
    'example.test/hooks/deploy': 'json',
    'example.test/api/webhooks/7/deploy': 'json',
    'example.test/hooks.slack.com/services/x': 'json'
  }
  for (const [url, format] of Object.entries(formats)) {
    t.is(formatOfUrl(new URL(`https://${url}`)), format, url)
  }
})

test('a workflow gets the card and every field of the event', (t) => {
  const body = webhookBody('workflow', event)
  t.is(chatServices.teams(body).status, 202)
  t.ok(body.startsWith(JSON.stringify(event).slice(0, -1)))
})

test('a chat service behind another URL is recognised by its refusal', async (t) => {
  const cases = [
    ['slack', '/chat'],
    ['slack', '/hooks/x'],
    ['mattermost', '/chat'],
    ['discord', '/chat'],
    ['teams', '/webhookb2/x']
  ] as const
  for (const [service, path] of cases) {
    const { requests, warnings, send } = await startReceiver(t, path, chatServices[service])
    await send([event, second], 3)
    const posted = requests.map(({ reply }) => reply.shown !== undefined)
    t.alike(posted, [false, true, true], `${service} at ${path}`)
    t.is(warnings.length, 1)
  }
})

test('a receiver keeps JSON after a failure, and an explicit format never changes', async (t) => {
  const cases = [
    ['/hooks/deploy', { status: 404, body: 'Hook not found.' }, null],
    ['/hooks/deploy', { status: 502 }, null],
    ['/events', { status: 400 }, null],
    [paths.slack, { status: 404, body: 'channel_not_found' }, 'json']
  ] as const
  for (const [path, reply, format] of cases) {
    const { requests, send } = await startReceiver(t, path, failFirst(reply))
    await send([event], 2, { format })
    t.is(requests[1]!.body, JSON.stringify(event), `${reply.status} at ${path}`)
  }
})

test('Retry-After delays every event and keeps their order', async (t) => {
  const date = 'Wed, 01 Jan 2020 00:00:00 GMT'
  const delays = { '900': 900_000, '1.5': 1_500, 'Wed, 01 Jan 2020 00:02:00 GMT': 120_000 }
  for (const [value, delayMs] of Object.entries(delays)) {
    const headers = { date, 'retry-after': value }
    const { requests, send } = await startReceiver(t, '/', failFirst({ status: 429, headers }))
    await send([event, second], 3)
    t.alike(
      requests.map(({ body, afterMs }) => [(JSON.parse(body) as FleetEvent).id, afterMs]),
      [
        [event.id, 0],
        [event.id, delayMs],
        [second.id, delayMs]
      ]
    )
  }
})

test('an event that is always refused does not hold back the next', async (t) => {
  const { requests, send } = await startReceiver(t, '/', (body) => ({
    status: body.includes(event.id) ? 500 : 204
  }))
  await send([event, second], 2)
  t.is(requests[1]!.reply.status, 204)
})

const at = (atMs: number, name: string, fields = {}): FleetEvent => ({
  id: name,
  event: name,
  atMs,
  network: 'n',
  text: '',
  ...fields
})

test('an event that is retried never arrives after a newer one on its topic', async (t) => {
  const { requests, send } = await startReceiver(t, '/', (_, index) => ({
    status: index < 3 ? 500 : 204
  }))
  const stable = { channel: 'stable' }
  const older = [at(1, 'problems-ended'), at(1, 'completed', stable), at(1, 'trust-expiring')]
  await send([...older, at(2, 'halted', { ...stable, problems: [] })], 5)
  const accepted = requests.slice(3).map(({ body }) => (JSON.parse(body) as FleetEvent).id)
  t.alike(accepted, ['halted', 'trust-expiring'])
})

test('throttling that a Teams connector reports with status 200 is retried', async (t) => {
  const body = 'Delivery failed: Microsoft Teams endpoint returned HTTP error 429 with ContextId 1'
  const { warnings, send } = await startReceiver(t, paths.teams, failFirst({ status: 200, body }))
  await send([event], 2)
  t.alike(warnings, ['failed: HTTP status 429; retrying in 1 s'])
})

test('a deleted Discord webhook is not called again', async (t) => {
  const { requests, warnings, open } = await startReceiver(t, paths.discord, () => ({
    status: 404
  }))
  const webhook = await open()
  webhook.send(event)
  webhook.send(second)
  await waitFor('the warning', () => warnings.length > 0)
  await webhook.close()
  t.is(requests.length, 1)
  t.alike(warnings, ['does not exist; no more events will be sent'])
})

test('each attempt is signed with its own time', async (t) => {
  const { requests, send } = await startReceiver(t, '/', failFirst({ status: 500 }))
  const small = { id: 'halted/r/0', event: 'halted', atMs: 1, network: 'n', text: 'é' }
  await send([small], 2, { key: signingKey('whsec_c2VjcmV0') })
  const { headers } = requests[1]!
  t.is(headers['webhook-id'], small.id)
  t.is(headers['webhook-timestamp'], '1700000001')
  // printf %s "$ID.$TIMESTAMP.$BODY" | openssl dgst -sha256 -hmac secret -binary | base64
  t.is(headers['webhook-signature'], 'v1,qz+H4rL25N4dhwIhmgDDHI6ulJ0gLGZPZY6dtcrojoU=')
  t.alike([...signingKey('secret')], [...signingKey('whsec_c2VjcmV0')])
  await t.exception(() => signingKey('whsec_not base64'), /not base64/)
})

test('a wrong webhook format is a usage error', async (t) => {
  const errors = {
    '--webhook-format slack': 'needs --webhook',
    '--webhook http://127.0.0.1:1/ --webhook-format irc': 'must be one of json, slack'
  }
  for (const [flags, message] of Object.entries(errors)) {
    const argv = ['dashboard', '--dry-run', '--home', await t.tmp(), ...flags.split(' ')]
    const { exit, stderr } = await runInProcess(argv, { env: {}, passphrase: '' })
    t.is(exit, 2)
    t.ok(stderr.includes(message), stderr)
  }
})
