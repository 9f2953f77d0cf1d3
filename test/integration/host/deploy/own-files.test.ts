/** Which handover an app with the short form gets, by what it writes. */
import test from 'brittle'
import { openOrdersNode, type OrdersNode } from '../../../support/host/orders-app.ts'

const timeout = 120_000
const release = (letter: string): string => letter.repeat(52)

/** Whether the old version still ran when the new one started. */
async function overlaps({ host }: OrdersNode, change: () => Promise<unknown>): Promise<boolean> {
  const before = host.daemon.state?.pointer?.release
  const started = host.daemon.until(({ slots }) =>
    [slots.a, slots.b].some((slot) => slot?.status === 'starting' && slot.release !== before)
  )
  const [{ slots }] = await Promise.all([started, change()])
  return [slots.a, slots.b].some((slot) => slot?.release === before)
}

test('an app overlaps until it writes a file while it serves', { timeout }, async (t) => {
  const atStart = `
    const write = (path) => fs.writeFileSync(process.env.HOME + '/' + path, String(Math.random()))
    fs.mkdirSync(process.env.HOME + '/.cache', { recursive: true })
    write('settings.json')
    setInterval(() => ['.cache/page', 'app.log', 'server.pid'].forEach(write), 20)`
  const node = await openOrdersNode(t, 'home', { a: { atStart }, b: { atStart }, c: {}, d: {} })
  t.ok(await overlaps(node, () => node.install('b')), 'a start, caches and logs do not count')
  await node.host.start()
  await node.settled()
  node.host.daemon.dispatch({ tag: 'set-target', release: release('c'), kind: 'code' })
  await node.host.daemon.until(({ op }) => op?.state === 'waiting' && op.handover === 'overlap')
  await node.save('one')
  t.absent(await overlaps(node, () => node.install('c')), 'written after the release was prepared')
  t.ok((await node.history()).some((text) => /because .* written state\/.*\/orders$/.test(text)))
  await node.host.stop()
  await node.host.start()
  await node.settled()
  t.absent(await overlaps(node, () => node.install('d')), 'a reboot does not forget it')
})

test('the first write ends a standby, and makes the rollback exclusive', { timeout }, async (t) => {
  const node = await openOrdersNode(t, 'home', { a: {}, b: {}, c: { handover: { warm: 100 } } })
  const { daemon } = node.host
  await node.install('b')
  await daemon.upgradeTo(release('c'))
  await daemon.until(({ op, routed, live }) => op?.warm === true && routed === live)
  await node.save('one')
  await daemon.until(({ op, slots }) => op?.warm === false && (!slots.a || !slots.b))
  const rollBack = async () => {
    daemon.dispatch({ tag: 'rollback' })
    await node.settled()
  }
  t.absent(await overlaps(node, rollBack))
  t.alike(await node.orders(), ['one'])
})

test('a rollback is exclusive after a write that followed the trial', { timeout }, async (t) => {
  const node = await openOrdersNode(t, 'home', { a: {}, b: {} })
  t.ok(await overlaps(node, () => node.install('b')))
  await node.save('one')
  t.absent(await overlaps(node, async () => node.host.daemon.dispatch({ tag: 'rollback' })))
  await node.settled()
})

test('an author who asks for an overlap gets it', { timeout }, async (t) => {
  const node = await openOrdersNode(t, 'state', {
    a: {},
    b: { handover: { class: 'overlap' } },
    c: { ota: { state: { class: 'external', shared: true } } }
  })
  await node.save('one')
  for (const letter of 'bc') t.ok(await overlaps(node, () => node.install(letter)))
  t.alike(await node.history(), [])
})
