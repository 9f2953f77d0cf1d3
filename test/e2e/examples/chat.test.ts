// The guide's chat, with short timers. `npm run suite -- defaults` runs five instances with the real ones.
import test from 'brittle'
import createTestnet from '@hyperswarm/testnet'
import { ChatInstance, chatVersion } from '../../support/library/chat-instance.ts'
import { LoopbackPublisher } from '../../support/library/loopback-publisher.ts'
import { longBakePolicy } from '../../support/library/updater-helpers.ts'
import { waitFor } from '../../support/wait.ts'

test("the guide's chat updates itself while its users write", { timeout: 300_000 }, async (t) => {
  const testnet = await createTestnet(4)
  t.teardown(() => testnet.destroy(), { order: 9 })
  const publisher = await LoopbackPublisher.create(t, testnet.bootstrap)
  await publisher.release(1, chatVersion('1.0.1', 0.01), { policy: longBakePolicy })
  const bootstrap = testnet.bootstrap.map(({ host, port }) => `${host}:${port}`).join()
  const options = {
    network: publisher.join,
    invite: publisher.invite(),
    bootstrap,
    typesEveryMs: 200
  }
  const chats = [0, 1].map(
    (slot) => new ChatInstance(publisher.folder(`${slot}`), { ...options, slot })
  )
  t.teardown(() => Promise.all(chats.map((chat) => chat.stop())), { order: 0 })
  const details = (): string =>
    chats.map((chat) => `${chat.runs} ${chat.unexpected.join()}`).join('\n')
  const until = (what: string, holds: (chat: ChatInstance) => boolean): Promise<void> =>
    waitFor(what, () => chats.every(holds), { details })

  await until('messages', ({ messages }) => messages > 0)
  const good = await publisher.release(2, chatVersion('1.0.2', 0), { policy: longBakePolicy })
  await until('the update', ({ runs }) => runs === '1.0.2')
  const files = { ...chatVersion('1.0.3', 0), 'main.mjs': 'throw new Error("no chat")' }
  const bad = await publisher.release(3, files, { policy: longBakePolicy, supersedes: good.id })
  await waitFor('a failure', () => publisher.reports(bad.id).some(({ failures }) => failures > 0), {
    details
  })
  const answers = await Promise.all(
    publisher.statuses().map(({ key }) => publisher.failuresOf(key))
  )
  t.ok(answers.flat().some((failure) => failure?.message.endsWith('Error: no chat')))
  const counts = new Map(chats.map((chat) => [chat, chat.messages]))
  await until('more messages', (chat) => chat.messages > counts.get(chat)! && chat.runs === '1.0.2')
  t.alike(
    chats.flatMap(({ unexpected }) => unexpected),
    []
  )
})
