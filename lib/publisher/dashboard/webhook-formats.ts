/** Request bodies for each kind of webhook receiver, and how to recognise the kind. */
import { serviceName } from '../../core/problems/wording.ts'
import type { Outlook } from '../../core/problems/problem.ts'
import { distinctProblems } from './page/wording.ts'
import type { FleetEvent } from './events.ts'

export const webhookFormats = ['json', 'slack', 'mattermost', 'discord', 'teams'] as const

/** `workflow` is for URLs that may lead to Teams or to a flow that reads the event's fields. */
export type WebhookFormat = (typeof webhookFormats)[number] | 'workflow'

/** Discord's limit. The other services allow more. */
const maxTextLength = 2_000
const problemsInChatMax = 3

/** Matched against host and path. Each is too specific to be the URL of another receiver. */
const knownUrls: readonly (readonly [RegExp, WebhookFormat])[] = [
  [/^hooks\.slack(?:-gov)?\.com\/services\/|\/services\/T[A-Z\d]+\/B[A-Z\d]+\/\w+$/, 'slack'],
  [/\/api\/(?:v\d+\/)?webhooks\/\d{17,20}\/[\w-]+\/slack$/, 'slack'],
  [/\/api\/(?:v\d+\/)?webhooks\/\d{17,20}\/[\w-]+$/, 'discord'],
  [/\/hooks\/[a-z\d]{26}$/, 'mattermost'],
  [/^[^/]+\.webhook\.office(?:\.com|365\.us)\/|\/IncomingWebhook\//, 'teams'],
  [/\/workflows\/[\w-]+\/triggers\/manual\/paths\/invoke$/, 'workflow']
]

/** Paths that chat services share with other receivers. */
const likelyPaths: readonly (readonly [RegExp, WebhookFormat])[] = [
  [/\/hooks\/[^/]+$/, 'mattermost'],
  [/\/api\/(?:v\d+\/)?webhooks\/\d+\/[^/]+$/, 'discord'],
  [/\/webhookb2\//, 'teams']
]

/** How chat services refuse a `json` body. Slack and Mattermost take its `channel` for a room. */
const knownRefusals: readonly (readonly [RegExp, WebhookFormat])[] = [
  [/web\.incoming_webhook\.|Couldn't find the channel/, 'mattermost'],
  [/^channel_not_found\b/, 'slack'],
  [/"code": ?50006\b/, 'discord']
]

export function formatOfUrl({ hostname, pathname }: URL): WebhookFormat {
  return firstMatch(knownUrls, hostname + pathname.replace(/\/$/, '')) ?? 'json'
}

/**
 * The chat service that refused a `json` body, or null. A receiver that is only down or being
 * deployed must keep its format, so a likely path counts only if the body itself was rejected.
 */
export function formatOfRefusal(url: URL, status: number, body: string): WebhookFormat | null {
  if (status < 400 || status > 499) return null
  const byBody = firstMatch(knownRefusals, body)
  if (byBody === null && status !== 400) return null
  return firstMatch(likelyPaths, url.pathname) ?? byBody
}

function firstMatch<T>(patterns: readonly (readonly [RegExp, T])[], text: string): T | null {
  return patterns.find(([pattern]) => pattern.test(text))?.[1] ?? null
}

export function webhookBody(format: WebhookFormat, event: FleetEvent): string {
  return JSON.stringify(bodies[format](event))
}

const bodies: Readonly<Record<WebhookFormat, (event: FleetEvent) => object>> = {
  json: (event) => event,
  slack: (event) => ({
    text: chatText(event, escapeEntity),
    mrkdwn: false,
    parse: 'none',
    unfurl_links: false
  }),
  mattermost: (event) => ({
    text: chatText(event, (char) => (/[&<>]/.test(char) ? escapeEntity : escapeMarkdown)(char))
  }),
  discord: (event) => ({
    content: chatText(event, escapeMarkdown),
    allowed_mentions: { parse: [] }
  }),
  teams: teamsMessage,
  workflow: (event) => ({ ...event, ...teamsMessage(event) })
}

function teamsMessage(event: FleetEvent): object {
  // Unlike a TextBlock, a TextRun is not read as Markdown.
  const inlines = [{ type: 'TextRun', text: chatText(event, (char) => char) }]
  const content = {
    $schema: 'http://adaptivecards.io/schemas/adaptive-card.json',
    type: 'AdaptiveCard',
    version: '1.2',
    body: [{ type: 'RichTextBlock', inlines }]
  }
  const contentType = 'application/vnd.microsoft.card.adaptive'
  return { type: 'message', attachments: [{ contentType, contentUrl: null, content }] }
}

/** The event as one line, so that a label or a node's name cannot start a heading or list. */
function chatText(
  { text, release, summary = text, problems = [], outlook, serving, headline, impact }: FleetEvent,
  escape: (char: string) => string
): string {
  const distinct = distinctProblems(problems)
  const told = describeProblems(distinct, outlook?.needsPerson === true ? release : undefined)
  const shown = distinct.slice(0, problemsInChatMax)
  const critical = shown.filter(({ severity }) => severity === 'critical').length
  const line = [
    plainText(text),
    ...(serving ? [serving.text] : []),
    ...(headline?.reason && outlook ? [plainText(headline.text)] : []),
    ...told.toSpliced(critical, 0, ...(outlook ? [describeOutlook(outlook)] : [])),
    ...(summary === text || outlook ? [] : [plainText(headline?.text ?? summary)]),
    ...(impact ? [impact.text] : [])
  ].join('. ')
  let escaped = ''
  for (const char of line) {
    const next = escaped + escape(char)
    if (next.length >= maxTextLength) return `${escaped}…`
    escaped = next
  }
  return escaped
}

/** Mentions, links and Teams date functions have no escape syntax, so a zero-width space breaks them up. */
function plainText(text: string): string {
  // oxlint-disable-next-line messages/no-matching -- It only escapes characters.
  return text
    .replaceAll(/[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]+/gu, ' ')
    .replaceAll(/@|:(?=\/\/)|www(?=\d*\.)|\{(?=\{)|<(?=\/?at>)/gi, '$&\u200b')
}

function describeOutlook({ text, remedies: [first] }: Outlook): string {
  return plainText(text) + (first ? `; ${plainText(first.purpose)}: ${first.command}` : '')
}

/** Commands stay as they are, so that they can be copied. No part of them comes from a node. The outlook has the one for the `advised` release. */
function describeProblems(
  problems: NonNullable<FleetEvent['problems']>,
  advised?: string
): readonly string[] {
  const lines = problems.slice(0, problemsInChatMax).map((problem) => {
    const {
      node,
      channel,
      text,
      remedies: [remedy]
    } = problem
    const advice =
      remedy === undefined || (advised !== undefined && problem.release === advised)
        ? ''
        : `; ${plainText(remedy.purpose)}: ${remedy.command}`
    return (
      plainText(`${node === null ? '' : `${serviceName(node.name, channel, false)}: `}${text}`) +
      advice
    )
  })
  return lines.length < problems.length ? [...lines, 'For the rest: ota-publish status'] : lines
}

const entities: Readonly<Record<string, string>> = { '&': '&amp;', '<': '&lt;', '>': '&gt;' }

function escapeEntity(char: string): string {
  return entities[char] ?? char
}

function escapeMarkdown(char: string): string {
  return /[\\`*_~|[\]<>#$]/.test(char) ? `\\${char}` : char
}
