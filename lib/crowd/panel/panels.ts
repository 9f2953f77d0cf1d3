import { toHex, type Bytes } from '../../base/bytes.ts'
import type { Evidence } from '../../records/evidence/evidence.ts'
import type { Believed } from '../../trust/belief/believed.ts'
import { evidenceId } from '../../trust/ids.ts'
import { duplicate, ignored, rejected } from '../answers.ts'
import type { Offer, SetView } from '../ports.ts'
import { rolloutsOf } from '../rollouts.ts'
import type { Load } from '../sets/load.ts'
import type { PoolSeat } from '../sets/seats.ts'
import { Panel } from './panel.ts'
import { noShadows, type Shadows } from './shadows.ts'
import type { Votes } from './votes.ts'

interface Speaker {
  readonly hex: string
  readonly key: Bytes
}

export interface PanelsOptions {
  readonly verify: (evidence: Evidence) => boolean
  readonly isSeated: (speaker: Speaker) => boolean
}

/** A panel per rollout; a resume begins a new one, like all that is said of a rollout. */
export class Panels {
  readonly #options: PanelsOptions
  #panels = new Map<string, Panel>()
  #bySubject = new Map<string, Panel>()

  constructor(believed: Believed, options: PanelsOptions) {
    this.#options = options
    this.setBelieved(believed)
  }

  setBelieved(believed: Believed): void {
    const panels = new Map<string, Panel>()
    for (const [hex, rollout] of rolloutsOf(believed)) {
      const held = this.#panels.get(hex)
      const isSame = held !== undefined && held.rollout.resume === rollout.resume
      const panel = isSame ? held : new Panel(rollout)
      panel.setRollout(believed, rollout)
      panels.set(hex, panel)
    }
    for (const [hex, panel] of this.#panels) {
      // as for reports: the signatures that carry it over to a new trust may come a moment later
      if (!panels.has(hex) && believed.held.has(hex)) panels.set(hex, panel)
    }
    this.#panels = panels
    this.#bySubject = new Map([...panels.values()].map((panel) => [panel.rollout.subject, panel]))
  }

  /** Takes out whose slot no longer counts. */
  keep(): void {
    for (const panel of this.#panels.values()) panel.keep(this.#options.isSeated)
  }

  /** Takes in a vote or the outcome of a shadow; the signature is looked at last. */
  add(evidence: Evidence, seat: PoolSeat): Offer {
    const panel = this.#bySubject.get(toHex(evidence.subject))
    if (panel === undefined || panel.rollout.resume !== evidence.interval) return ignored
    const heard = panel.read(evidence, seat)
    if (heard === null) return ignored
    const id = evidenceId(evidence)
    const { ref } = heard
    if (heard.holds(toHex(id))) return { ...duplicate, id, ref }
    if (!this.#options.verify(evidence)) return { ...rejected, id }
    return heard.add(id)
      ? { answer: 'accepted', id, spread: 'eager', ref }
      : { answer: 'ignored', id, spread: 'none', ref }
  }

  shadows(hex: string): Shadows {
    return this.#panels.get(hex)?.shadows() ?? noShadows
  }

  /** Whether a look at this place of the order would add anything. */
  lacksShadow(hex: string, rank: bigint): boolean {
    return this.#panels.get(hex)?.lacksShadow(rank) ?? false
  }

  /** Null where the release is not kept. */
  votes(hex: string): Votes | null {
    return this.#panels.get(hex)?.votes() ?? null
  }

  /** What is held of one release; null: it is not kept. */
  load(hex: string): Load | null {
    return this.#panels.get(hex)?.load() ?? null
  }

  views(): readonly SetView[] {
    return [...this.#panels.values()].flatMap((panel) => panel.views())
  }
}
