/** Finds the notes of the releases that lie between an installed version and its update. Pure. */
import { equal, type Bytes } from '../../core/base/bytes.ts'
import { selectArtifact } from '../../core/rollout/eligibility/select-artifact.ts'
import { earlierCopies, rolledBackBy } from '../../core/rollout/plan/rollback-release.ts'
import type { Decided } from './lost-turn.ts'
import { newerReleases } from './notices.ts'
import type { ReleaseNotes } from './subscribe-types.ts'

/** The most notes to return. They are stored in a file that every start reads, which must stay small. */
const notesMax = 20

/** Newest first. A halted release counts, since its fix brings its changes. One that was rolled back does not. */
export function findPassedOver(
  decided: Decided,
  installed: Bytes | null,
  update: Bytes
): readonly ReleaseNotes[] {
  const { trustState, self } = decided.input
  const found: ReleaseNotes[] = []
  let awaited: Bytes | null = update
  for (const known of installed === null ? [] : newerReleases(decided, installed).newer) {
    if (awaited !== null && !equal(known.id, awaited)) continue
    const { label, notes, artifacts } = known.body
    const isForPlatform = selectArtifact(artifacts, self.platform).artifact !== null
    if (notes !== '' && isForPlatform && !equal(known.id, update)) found.push({ label, notes })
    const isRollback = rolledBackBy(trustState, known) !== null
    awaited = isRollback ? (earlierCopies(trustState, known.body)[0]?.id ?? null) : null
  }
  return found.slice(0, notesMax)
}
