import { toHex, type Bytes } from '../../base/bytes.ts'
import type { Evidence } from '../../records/evidence/evidence.ts'
import type { Believed } from '../../trust/belief/believed.ts'
import { evidenceId } from '../../trust/ids.ts'
import { duplicate, ignored, rejected } from '../answers.ts'
import { verdictLine, verdictRank } from '../draws.ts'
import type { Offer, SetView } from '../ports.ts'
import { rolloutsOf, type Rollout } from '../rollouts.ts'
import { Room, type Node } from './room.ts'
import type { PoolSeat } from './seats.ts'

export interface RoomsOptions {
  readonly verify: (evidence: Evidence) => boolean
  readonly isSeated: (node: Node) => boolean
}

/** A room per rollout, and what may enter it: reports of the stages, and verdicts. */
export class Rooms {
  readonly #options: RoomsOptions
  #rooms = new Map<string, Room>()
  #bySubject = new Map<string, Room>()

  constructor(believed: Believed, options: RoomsOptions) {
    this.#options = options
    this.setBelieved(believed)
  }

  /** A resume begins a new room: new reporters, E = 1. The integer sums of the old one are over. */
  setBelieved(believed: Believed): void {
    const rooms = new Map<string, Room>()
    for (const [hex, rollout] of rolloutsOf(believed)) {
      const held = this.#rooms.get(hex)
      const same = held !== undefined && held.rollout.resume === rollout.resume
      if (same) held.rollout = rollout
      rooms.set(hex, same ? held : new Room(rollout, this.#options.isSeated))
    }
    for (const [hex, room] of this.#rooms) {
      // A new trust may come a moment before the signatures that carry a release over to it: what
      // was heard of it must not be lost meanwhile (S91).
      if (!rooms.has(hex) && believed.held.has(hex)) rooms.set(hex, room)
    }
    this.#rooms = rooms
    this.#bySubject = new Map([...rooms.values()].map((room) => [room.rollout.subject, room]))
  }

  /** By the hex of the release id. */
  get(hex: string): Room | undefined {
    return this.#rooms.get(hex)
  }

  get all(): readonly Room[] {
    return [...this.#rooms.values()]
  }

  /** The rollout that statements with this subject are about, whatever their resume number. */
  about(subject: Bytes): Rollout | undefined {
    return this.#bySubject.get(toHex(subject))?.rollout
  }

  /** Takes out whose slot no longer counts. */
  keep(): void {
    for (const room of this.#rooms.values()) room.keep()
  }

  views(): readonly SetView[] {
    return this.all.flatMap((room) => room.views())
  }

  /** Takes in what a node says of itself in a stage; `hex` is its key, the signature comes last. */
  addReport(evidence: Evidence, hex: string, seat: PoolSeat, nowMs: number): Offer {
    const room = this.#roomFor(evidence)
    if (room === null || room.rollout.excluded.has(hex)) return ignored
    if (seat.issuedMs >= room.rollout.reportersBeforeMs) return ignored
    const { body } = evidence
    if (body.tag !== 'enrol' && body.tag !== 'outcome') return ignored
    // every reader computes the arm again: who reports out of turn counts for nothing (S58)
    const arm = room.armOf(evidence, seat)
    const said = body.tag === 'enrol' ? body.enrol.arm : body.outcome.arm
    if (arm === null || arm !== said) return ignored
    if (!room.hasRoom(evidence, arm, hex)) return ignored
    const id = evidenceId(evidence)
    const ref = room.refOf(evidence, arm)
    if (room.holds(evidence, arm, hex, toHex(id))) return { ...duplicate, id, ref }
    if (!this.#options.verify(evidence)) return { ...rejected, id }
    const isNews = room.add({ evidence, hex, seat, id, nowMs }, arm)
    return isNews
      ? { answer: 'accepted', id, spread: 'lazy', ref }
      : { answer: 'ignored', id, spread: 'none', ref }
  }

  /** Takes in how a drawn voter says that the rollout stands. */
  addVerdict(evidence: Evidence, hex: string, seat: PoolSeat): Offer {
    const room = this.#roomFor(evidence)
    if (room === null || evidence.body.tag !== 'verdict') return ignored
    const { rollout, verdicts } = room
    if (rollout.excluded.has(hex) || seat.issuedMs >= rollout.votersBeforeMs) return ignored
    const { word } = evidence.body.verdict
    const rank = verdictRank(rollout.lottery, evidence.signer)
    // the line is drawn with the size that was signed, so late readers draw the same one (S105)
    if (rank >= verdictLine(rollout.bands.nodes) || !verdicts.hasRoom(word, rank, hex)) {
      return ignored
    }
    const id = evidenceId(evidence)
    const ref = room.verdictRef(word)
    if (verdicts.holds(toHex(id), hex)) return { ...duplicate, id, ref }
    if (!this.#options.verify(evidence)) return { ...rejected, id }
    const isNews = verdicts.add(evidence, id, rank)
    return { answer: isNews ? 'accepted' : 'ignored', id, spread: isNews ? 'eager' : 'none', ref }
  }

  #roomFor({ subject, interval }: Evidence): Room | null {
    const room = this.#bySubject.get(toHex(subject))
    // reports of an earlier resume number are history, of a later one not known here yet
    return room !== undefined && room.rollout.resume === interval ? room : null
  }
}
