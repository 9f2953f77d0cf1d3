/** Checks the promises of the switch rule on every combination of its facts. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import {
  describeGround,
  findGround,
  grounds,
  type Install,
  type WayBack
} from '../../../../lib/core/grounds/switch-rule.ts'
import { repoRoot } from '../../../support/paths.ts'

function combinations<T>(choices: { readonly [K in keyof T]-?: readonly T[K][] }): T[] {
  return Object.entries<readonly unknown[]>(choices).reduce<T[]>(
    (all, [key, values]) => all.flatMap((one) => values.map((value) => ({ ...one, [key]: value }))),
    [{} as T]
  )
}

const flags = [false, true]
const standings = ['open', 'blocked', 'needs-result', 'idle', 'closed'] as const
const installs = combinations<Install>({
  to: ['first', 'newer', 'older'],
  outcome: ['undecided', 'completed', 'stopped'],
  isCommanded: flags,
  group: ['needs-repair', 'harmed', null],
  awaits: ['place', 'solo-canary', 'delay', null],
  node: ['member', 'tried', 'broken', 'follower'],
  rollout: standings.map((standing) => () => standing),
  exposure: [() => null, ...[3, 4].map((members) => () => ({ members, stageSize: 3 }))],
  hasClaimedPlace: flags.map((flag) => () => flag)
})
const waysBack = combinations<WayBack>({
  to: ['previous', 'left'],
  isBarred: flags,
  isForbidden: flags,
  isAppDown: flags
})
const hasGround = (next: Install | WayBack): boolean => findGround(next).ground !== null
const allowed = installs.filter(hasGround)
const unproven = allowed.filter(({ to, outcome }) => to === 'newer' && outcome === 'undecided')
const unasked = unproven.filter(({ isCommanded }) => !isCommanded)

/** The grounds on which a member starts an unproven release while so many others have yet to pass it. */
function groundsAt(members: number): string[] {
  const starts = unproven.filter(
    (next) => next.node === 'member' && next.exposure()?.members === members
  )
  return [...new Set(starts.map((next) => String(findGround(next).ground)))].toSorted()
}

test('no stopped release is installed, and no older one that has not completed', (t) => {
  t.absent(allowed.some(({ outcome }) => outcome === 'stopped'))
  t.absent(allowed.some(({ to, outcome }) => to === 'older' && outcome !== 'completed'))
})

test('an unproven release needs an open rollout, and a turn or a failing group', (t) => {
  t.absent(unproven.some(({ rollout }) => rollout() === 'closed'))
  t.absent(unasked.some(({ rollout, group }) => rollout() === 'idle' || group === 'harmed'))
  t.ok(unasked.every((next) => next.awaits === null || findGround(next).ground === 'repair'))
})

test('a blocked rollout reaches only nodes that have tried the release, or whose result it needs', (t) => {
  const blocked = unasked.filter(({ rollout }) => rollout() !== 'open')
  t.ok(blocked.length > 0)
  t.ok(blocked.every(({ node, rollout }) => node === 'tried' || rollout() === 'needs-result'))
})

test('beyond a stage and one replacement, an unproven release reaches no further member', (t) => {
  t.alike(groundsAt(3), ['command', 'evidence', 'repair', 'turn'])
  t.alike(groundsAt(4), ['command', 'repair'])
})

test('a replacement starts only once it has claimed its place', (t) => {
  const replacements = unasked.filter(
    (next) => next.node === 'member' && next.group === null && next.exposure() !== null
  )
  t.ok(replacements.length > 0 && replacements.every((next) => next.hasClaimedPlace()))
})

test('a command outranks the order and the reports', (t) => {
  const commanded = installs.filter(
    ({ to, outcome, isCommanded, rollout }) =>
      isCommanded && to === 'newer' && outcome !== 'stopped' && rollout() !== 'closed'
  )
  t.ok(commanded.every((next) => findGround(next).ground === 'command'))
})

test('a barred version returns only for an app that is down, and a forbidden one never', (t) => {
  for (const next of waysBack)
    t.is(hasGround(next), !next.isForbidden && (!next.isBarred || next.isAppDown === true))
})

test('the specification lists exactly the grounds that the rule returns', (t) => {
  const returned = new Set([...installs, ...waysBack].map((next) => findGround(next).ground))
  returned.delete(null)
  t.alike([...returned].map(String).toSorted(), grounds.toSorted())
  const spec = readFileSync(join(repoRoot, 'spec/rollout.md'), 'utf8')
  const [section = ''] = /^## The switch rule\n[^]*?^#/m.exec(spec) ?? []
  const listed = [...section.matchAll(/^\| `([a-z-]+)`/gm)].map(([, name]) => name)
  t.alike(listed, [...grounds])
})

test('a ground of a later version is shown by its name', (t) => {
  t.is(describeGround('constructor'), 'constructor')
})
