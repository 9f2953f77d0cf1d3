/** Mocks of chat services' incoming webhooks. Each enforces what its service documents. */

export interface Reply {
  readonly status: number
  readonly body?: string
  readonly headers?: Readonly<Record<string, string>>
  /** The text that readers see, if the message was posted. */
  readonly shown?: string
  /** The mentions, links and markup that the service would act on. */
  readonly active?: readonly string[]
}

interface Message {
  readonly text?: string
  readonly channel?: string
  readonly mrkdwn?: boolean
  readonly content?: string
  readonly allowed_mentions?: { readonly parse: readonly string[] }
  readonly type?: string
  readonly attachments?: readonly { readonly contentType: string; readonly content: Card }[]
}

interface Card {
  readonly type: string
  readonly body: readonly { readonly inlines: readonly { readonly text: string }[] }[]
}

const links = /https?:\/\/|www\./g
const markdown = /[`*_~|[\]<>\n]/g
const matches = (text: string, ...patterns: readonly RegExp[]): string[] =>
  patterns.flatMap((pattern) => text.match(pattern) ?? [])
const decodeEntities = (text: string): string =>
  text.replaceAll('&lt;', '<').replaceAll('&gt;', '>').replaceAll('&amp;', '&')
const unescape = (text: string): string => text.replaceAll(/\\(\W|_)/g, '$1')
const withoutEscaped = (text: string): string => text.replaceAll(/\\(?:\W|_)/g, '')

function slack(body: string): Reply {
  const { text, channel, mrkdwn = true } = JSON.parse(body) as Message
  if (!text) return { status: 400, body: 'no_text' }
  if (channel !== undefined) return { status: 404, body: 'channel_not_found' }
  const active = matches(text, /<[^>]*>/g, links, ...(mrkdwn ? [/[`*_~]/g] : []))
  return { status: 200, body: 'ok', shown: decodeEntities(text).slice(0, 40_000), active }
}

function mattermost(body: string): Reply {
  const { text, channel } = JSON.parse(body) as Message
  if (!text) return { status: 400, body: '{"id":"web.incoming_webhook.text.app_error"}' }
  if (channel !== undefined)
    return { status: 404, body: '{"id":"web.incoming_webhook.channel.app_error"}' }
  // Slack's syntax is translated before Markdown is parsed, so a backslash does not disable it.
  const active = [
    ...matches(text, /<[^>]*>|@\w+/g, links),
    ...matches(withoutEscaped(text), markdown)
  ]
  return { status: 200, body: 'ok', shown: decodeEntities(unescape(text)), active }
}

function discord(body: string): Reply {
  const { content, allowed_mentions: allowed } = JSON.parse(body) as Message
  if (!content) return { status: 400, body: '{"message": "empty", "code": 50006}' }
  if (content.length > 2_000) return { status: 400, body: '{"code": 50035}' }
  const mentions = allowed?.parse.length === 0 ? [] : [/@everyone|@here|<@[&!]?\d+>/g]
  const active = [
    ...matches(content, links, ...mentions),
    ...matches(withoutEscaped(content), markdown)
  ]
  return { status: 204, shown: unescape(content), active }
}

function teams(body: string): Reply {
  if (Buffer.byteLength(body) > 28_000) return { status: 413 }
  const { type, attachments: [card] = [] } = JSON.parse(body) as Message
  const isCard =
    card?.contentType === 'application/vnd.microsoft.card.adaptive' &&
    card.content.type === 'AdaptiveCard'
  if (type !== 'message' || !isCard) return { status: 400 }
  const shown = card.content.body.flatMap(({ inlines }) => inlines.map(({ text }) => text)).join('')
  return { status: 202, shown, active: matches(shown, /<at>|\{\{/g, links) }
}

export const chatServices = { slack, mattermost, discord, teams }
