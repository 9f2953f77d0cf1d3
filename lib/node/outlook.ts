import { toHex, type Bytes } from '../base/bytes.ts'
import type { Code } from '../base/codes.ts'
import type { Claim } from '../crowd/acts/types.ts'
import type { PoolView } from '../crowd/pool-view.ts'
import { beaconAlarm, SearchTrigger } from '../replica/search-trigger.ts'
import type { Believed } from '../trust/belief/believed.ts'
import { fromName } from '../trust/names.ts'
import { refusals } from '../trust/views/permission.ts'
import type { NodeParts } from './ports.ts'
import type { Teller } from './teller.ts'

export interface OutlookParts {
  readonly pool: Pick<PoolView, 'freshness' | 'claim' | 'attestations'>
  readonly wire: Pick<NodeParts['wire'], 'search'>
  readonly teller: Teller
  readonly platform: string
}

/**
 * Whether this node sees all there is: how old the newest beacon is, what beacons name that nobody
 * gives, and builders who got another tree. What stands is told when it begins and when it ends;
 * while something is missing the search for it widens (S37, S39, S40, S55).
 */
export class Outlook {
  readonly #parts: OutlookParts
  #standing = new Map<Code, string>()
  readonly #search: SearchTrigger

  constructor(parts: OutlookParts) {
    this.#parts = parts
    this.#search = new SearchTrigger(parts.pool, parts.wire)
  }

  /** Codes of what stands now. */
  get codes(): readonly Code[] {
    return [...this.#standing.keys()]
  }

  /** `runs`: names of the release in use and of the one before it. */
  look(believed: Believed, nowMs: number, runs: Runs): void {
    const { pool, teller } = this.#parts
    const now = new Map<Code, string>()
    const late = beaconAlarm(pool, nowMs)
    const claim = pool.claim(nowMs)
    if (late !== null) now.set(late, 'no beacon was heard in time')
    if (claim?.alarm === true) now.set(claim.code, textOf(claim))
    if (isStranded(believed, runs)) now.set('NOTHING_PERMITTED', strandedText)
    for (const text of this.#disputes(believed, nowMs)) now.set('ATTEST_CONFLICT', text)
    for (const [code, text] of now) {
      if (!this.#standing.has(code)) teller.tell('alarm', { code, text })
    }
    for (const code of this.#standing.keys()) if (!now.has(code)) teller.tell('over', { code })
    this.#standing = now
    this.#search.update(nowMs)
  }

  #disputes({ releases }: Believed, nowMs: number): readonly string[] {
    return releases.flatMap(({ id, body }) => {
      const index = body.artifacts.findIndex(
        ({ platform, component }) => platform === this.#parts.platform && component === ''
      )
      return index < 0
        ? []
        : this.#disputesOf(id, index, nowMs).map((who) => `${body.label}: ${who}`)
    })
  }

  #disputesOf(id: Bytes, index: number, nowMs: number): readonly string[] {
    const { conflicts } = this.#parts.pool.attestations(toHex(id), index, nowMs)
    return conflicts.map(
      ({ label, organisation }) => `${label} of ${organisation} attests another tree`
    )
  }
}

interface Runs {
  readonly running: string | null
  readonly previous: string | null
}

const strandedText = 'the release that runs here is aborted, and there is none to go back to'

/** A quorum ended what runs, and no way leads back: what is alive is kept, and said (S97). */
function isStranded(believed: Believed, { running, previous }: Runs): boolean {
  if (running === null || refusals(believed, fromName(running)).aborted.length === 0) return false
  return previous === null || refusals(believed, fromName(previous)).floor !== null
}

function textOf({ code, by, trustVersion }: Claim): string {
  const what = code === 'TRUST_WITHHELD' ? `trust ${trustVersion}` : 'statements'
  return `${what} that nobody gives, named by ${by.join(', ')}`
}
