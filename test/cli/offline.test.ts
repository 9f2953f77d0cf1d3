// Runs the commands in docs/offline.md against a real node with no peers.
import test from 'brittle'
import { stretchLess } from './inside.ts'
import { Machine, World } from './machines.ts'
import { node } from './operator.ts'
import { isShown, readPage } from '../docs/page.ts'

stretchLess()

test('an offline node gets each release as a file', { timeout: 400_000 }, async (t) => {
  const world = await World.found(await t.tmp())
  const { desk, told } = world
  const machine = await Machine.lay(t, told)
  const { home } = machine
  const shop = async (args: readonly string[]): Promise<string> => {
    const { stdout, stderr } = await node([...args, '--home', home, '--no-progress'])
    return (stdout + stderr).replaceAll(` --home ${home}`, '')
  }
  const ana = async (args: readonly string[]): Promise<string> => {
    const { stdout, stderr } = await desk.run('a', ...args, '--no-progress')
    return stdout + stderr
  }
  const waitForVersion = async (label: string): Promise<void> => {
    await machine.until(({ running, state }) => running?.label === label && state === 'idle')
  }
  const toArgs = (command: string): readonly string[] =>
    command
      .replace('JOIN', told)
      .split(' ')
      .slice(1)
      .map((arg) => (/^(r\d\.bundle|mirror)$/.test(arg) ? desk.file(arg) : arg))

  let count = 0
  for (const part of readPage('docs/offline.md')) {
    if (part.tag !== 'shown') continue
    const [, number] = /export -o r(\d)/.exec(part.command) ?? []
    if (number !== undefined) await world.release(`${number}.0.0`)
    const output = await (part.by === 'ana' ? ana : shop)(toArgs(part.command))
    const ok = isShown(output, part.expected)
    if (!ok) t.comment(`${part.command} says:\n${output}`)
    t.ok(ok, part.command)
    count += 1
    if (part.command.includes('import r1')) {
      machine.run(t)
      await waitForVersion('1.0.0')
    }
    if (part.command.includes('apply')) await waitForVersion('2.0.0')
  }
  t.ok(count >= 8, `${count} commands were run`)

  // The node never learns that the second rollout finished, so the third needs --now.
  await world.release('3.0.0')
  await ana(['export', '-o', desk.file('r3.bundle')])
  await shop(['import', desk.file('r3.bundle')])
  t.ok((await shop(['apply'])).includes('waits behind 2.0.0'))
  t.ok((await shop(['apply', '--now'])).includes('starts now'))
  await waitForVersion('3.0.0')
})
