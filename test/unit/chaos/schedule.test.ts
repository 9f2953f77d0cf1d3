import test from 'brittle'
import { accidentKinds, createSchedule, faults } from '../../e2e/chaos/schedule.ts'

const options = { seed: '1', releases: 10, kinds: accidentKinds, faults }

test('the seed decides the chaos schedule', (t) => {
  t.alike(createSchedule(options), createSchedule(options))
  t.unlike(createSchedule(options), createSchedule({ ...options, seed: '2' }))
})

test('every chaos schedule has each accident and three faults, and ends well', (t) => {
  for (let seed = 1; seed <= 20; seed++) {
    const rounds = createSchedule({ ...options, seed: String(seed) })
    const kinds = rounds.flatMap(({ before, during }) => [...before, ...during].map((a) => a.kind))
    t.alike([...new Set(kinds)].toSorted(), accidentKinds.toSorted())
    const releases = rounds.map(({ release }) => release)
    t.is(releases.filter(({ fault }) => fault !== null).length, 3)
    t.alike([releases[0]?.fault, releases[9]?.fault], [null, null])
    const schemas = releases.filter(({ fault }) => fault === null).map(({ schema }) => schema)
    t.alike(
      schemas,
      schemas.toSorted((a, b) => a - b),
      'good releases never lower the schema'
    )
  }
})

test('a chaos schedule can be limited to one accident and no faults', (t) => {
  const rounds = createSchedule({ ...options, releases: 3, kinds: ['clone'], faults: [] })
  t.alike(
    rounds.map(({ release, during }) => [release.fault, ...during.map(({ kind }) => kind)]),
    [[null], [null, 'clone'], [null, 'clone']]
  )
})
