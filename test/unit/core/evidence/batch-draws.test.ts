import test from 'brittle'
import {
  censusSalt,
  censusTicket,
  drawPosition,
  reporterRank,
  verdictRank,
  drawPositions,
  reporterRanks,
  ticketsBelow,
  verdictRanks
} from '../../../../lib/core/evidence/draws.ts'
import { hash } from '../../../../lib/core/trust/hash.ts'

const keys = Array.from({ length: 500 }, (_, i) => hash([Uint8Array.of(i, i >> 8)]))
const seed = hash([Uint8Array.of(1)])
const draw = { seed, resume: 2 }

test('batched draws match individual draws', (t) => {
  t.alike(
    keys.map(drawPositions(seed)),
    keys.map((key) => drawPosition(seed, key))
  )
  t.alike(
    keys.map(reporterRanks(draw, 3)),
    keys.map((key) => reporterRank(draw, 3, key))
  )
  t.alike(
    keys.map(verdictRanks(draw)),
    keys.map((key) => verdictRank(draw, key))
  )
  const salt = censusSalt(seed, seed, 4)
  const tickets = keys.map((key) => censusTicket(salt, key))
  for (const line of [...tickets.slice(0, 20), (1n << 128n) / 3n, 1n << 128n]) {
    t.alike(
      keys.map(ticketsBelow(salt, line)),
      tickets.map((ticket) => ticket < line)
    )
  }
})
