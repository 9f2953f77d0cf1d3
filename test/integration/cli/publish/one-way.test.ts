// Tests what signers are told about a one-way change of data.
import test from 'brittle'
import { InProcessSigners, useFastKeyDerivation } from '../../../support/cli/in-process-cli.ts'

useFastKeyDerivation()

test('reviews and aborts never promise that a converted node goes back', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a', 'b', 'c'], '--root', '2', '--release', '2')
  const review = async (name: string, state: object, ...flags: string[]): Promise<string> => {
    signers.writeBuild('build', `${name}.0.0`, { state: { class: 'external', ...state } })
    await signers.propose('a', `r${name}`, ...flags)
    return (await signers.run('a', 'review', `file:r${name}.req`)).stdout
  }
  const commit = async (name: string): Promise<void> => {
    const answers = await signers.sign(name, 'a', 'b')
    await signers.must('a', 'commit', `file:${name}.req`, ...answers, '--alone')
  }
  const abort = async (label: string, ...flags: string[]): Promise<string> => {
    const drafted = await signers.run('a', 'abort', label, '-o', 'file:abort.req', ...flags)
    return drafted.stdout + (await signers.run('a', 'review', 'file:abort.req')).stdout
  }
  const converting = { schema: 2, from: [1], oneWay: true }
  await review('1', { schema: 1 })
  await commit('r1')
  t.absent((await abort('1.0.0')).includes('roll back'), 'nothing precedes the first release')

  const second = await review('2', converting)
  t.ok(second.includes('! one-way: a node that starts it converts its data to schema 2'), second)
  t.absent(second.includes('unknown field'))
  await commit('r2')
  const aborted = await abort('2.0.0')
  t.is(aborted.match(/nodes that have started it cannot go back/g)?.length, 2, aborted)
  t.absent(aborted.includes('roll back'))

  const stranding = await review('3', { schema: 1 }, '--floor', 'self')
  t.ok(stranding.includes('! nodes that have started 2.0.0 cannot take this release'), stranding)
  t.ok(stranding.includes('! new nodes run nothing until a release at or above the floor'))

  const same = await review('4', { schema: 2, oneWay: true })
  t.absent(/! one-way|cannot take this release/.test(same), 'the same schema converts nothing')
  await commit('r4')
  t.ok((await abort('4.0.0')).includes('nodes roll back'))

  const floorText = /cannot go back; a floor keeps them on it/g
  t.is((await abort('4.0.0', '--floor', 'self')).match(floorText)?.length, 2)
  await review('5', { schema: 2, oneWay: true }, '--floor', 'self')
  await commit('r5')
  t.is((await abort('5.0.0')).match(floorText)?.length, 2)
})
