import { OtaError } from '../../base/errors.ts'
import type { RollbackHow, WentBack } from '../answers.ts'
import { refuseParked } from '../eras/ports.ts'
import type { Hands } from '../hands.ts'

/** The upgrade machine as an operator orders it about: an order it has no use for is refused. */
type Ordered = Pick<Hands, 'state' | 'order'>

/** Back to the previous version, or a refusal that says why no way leads there. */
export async function rollBack(
  hands: Ordered,
  { to = null, acceptLoss = false }: RollbackHow
): Promise<WentBack> {
  const { pointer, barred } = hands.state
  const prev = pointer?.prev ?? null
  if (pointer === null || prev === null) {
    throw new OtaError('ROLLBACK_REFUSED', 'there is no previous version here to go back to')
  }
  if (to !== null && (to.length < 6 || !prev.release.startsWith(to))) {
    const text = `"${to}" is not the previous version, and no other is kept with its state`
    const hint = `the previous one is ${prev.release.slice(0, 8)}`
    throw new OtaError('ROLLBACK_REFUSED', text, { hint })
  }
  refuseParked(hands.state, prev.release)
  if (barred.includes(prev.release)) {
    throw new OtaError('ROLLBACK_REFUSED', 'the previous version lies below a floor')
  }
  if (prev.back === 'none' && !acceptLoss) {
    const text = `the previous version cannot read the state of generation ${pointer.gen}`
    const stays = `what was written since stays in ${pointer.gen}`
    const hint = `go back to that of ${prev.gen} with --accept-loss: ${stays}`
    throw new OtaError('ROLLBACK_REFUSED', text, { hint })
  }
  if (!(await hands.order({ tag: 'rollback', acceptLoss }))) {
    const text = 'an upgrade is in its hand-over, or the way is closed'
    throw new OtaError('ROLLBACK_REFUSED', text, { hint: 'see: ota-node status' })
  }
  const leaves = prev.gen === pointer.gen ? null : pointer.gen
  return { from: pointer.release, to: prev.release, leaves }
}

/** Stays on what runs, where an upgrade is stuck; its name. */
export async function stay(hands: Ordered): Promise<string> {
  const release = hands.state.pointer?.release ?? null
  if (release !== null && (await hands.order({ tag: 'keep' }))) return release
  throw new OtaError('NOTHING_TO_DO', 'no upgrade is stuck here')
}

/** Lets the previous version go before its time; its name. */
export async function forget(hands: Ordered): Promise<string> {
  const { op, pointer } = hands.state
  const prev = pointer?.prev?.release ?? null
  if (prev === null) throw new OtaError('NOTHING_TO_DO', 'no previous version is kept here')
  if (await hands.order({ tag: 'forget' })) return prev
  const text = `an upgrade is under way (${op?.state ?? 'idle'}) and may need it`
  throw new OtaError('HELD', text, { hint: 'see: ota-node status' })
}

/** Ends the quarantine of the one release whose name begins so; its name. */
export async function clear(hands: Ordered, release: string): Promise<string> {
  const found = hands.state.quarantine.filter(
    ({ active, release: name }) => active && release.length >= 6 && name.startsWith(release)
  )
  const names = [...new Set(found.map((entry) => entry.release))]
  const [name] = names
  if (name === undefined || names.length > 1) {
    throw new OtaError('NOTHING_TO_DO', `"${release}" names no release in quarantine here`, {
      hint: 'see: ota-node quarantine ls'
    })
  }
  await hands.order({ tag: 'clear', release: name })
  return name
}
