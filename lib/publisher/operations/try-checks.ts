/** Runs the checks of `ota.json` against an app on a scratch node. */
import type { Clock } from '../../core/base/ports.ts'
import { sleep } from '../../core/base/sleep.ts'
import { SECOND } from '../../core/base/units.ts'
import type { Probe } from '../../core/records/ota-json/probes.ts'
import type { OtaJson } from '../../core/records/ota-json/types.ts'
import type { Failure } from '../../host/deploy/diagnostics/failure-store.ts'
import type { ScrapeResult } from '../../host/deploy/measure/metric-scraper.ts'
import type { ScratchNode } from '../../host/deploy/scratch-node.ts'
import { messageWithErrno } from '../../core/base/format-text.ts'

export interface TriedCheck extends Pick<Failure, 'probe' | 'output' | 'fault'> {
  /** `start`, `probe`, `metric NAME`, `verify.run`, `verify.peer.address` or `verify.peer.run`. */
  readonly check: string
  readonly ok: boolean
  /** The result, or the mistake. */
  readonly text: string
  /** Of a reading. */
  readonly value?: number | null
}

interface Trial {
  readonly node: ScratchNode
  readonly otaJson: OtaJson
  readonly clock: Clock
  readonly signal: AbortSignal
  /** How long a reading or the peer test may keep failing, because the app is still starting. */
  readonly patienceMs: number
}

const retryMs = SECOND
const lateCounterHint = '; if it appears with its first increase, let verify.run cause one'

export function checkResult(check: string, ok: boolean, text: string, output = ''): TriedCheck {
  return { check, ok, text, probe: null, output }
}

/** Yields each result as soon as it is known. */
export async function* tryChecks(trial: Trial): AsyncGenerator<TriedCheck> {
  const { node, otaJson, clock, signal } = trial
  await node.install(signal)
  const isRunning = (): boolean => !node.hasFailed && !signal.aborted
  const repeat = async (run: () => Promise<readonly TriedCheck[]>, minRuns = 1) => {
    const deadlineMs = clock.steadyMs() + trial.patienceMs
    for (let runs = 1; ; runs++) {
      const results = await run()
      const isFinal = results.every(({ ok }) => ok) || clock.steadyMs() >= deadlineMs
      if (!isRunning()) return []
      if (isFinal && runs >= minRuns) return results
      await sleep(clock, retryMs, signal)
    }
  }
  const { metrics, verify, peerTest, health } = otaJson
  const hasStarted = isRunning()
  if (hasStarted) yield checkResult('probe', true, describePass(health.probe))
  // A counter has a value from its second reading on.
  const readings =
    metrics && isRunning() ? await repeat(async () => await tryReadings(node), 2) : []
  yield* readings.filter(({ ok }) => ok)
  if (verify && isRunning()) yield await tryVerify(node, signal)
  if (peerTest && isRunning()) yield* await repeat(async () => await tryPeerTest(node, signal))
  // The tests may have made a counter appear.
  const missed = readings.filter(({ ok }) => !ok)
  const again =
    missed.length > 0 && (verify ?? peerTest) && isRunning() ? await tryReadings(node) : []
  yield* missed.map((first) => again.find(({ check }) => check === first.check) ?? first)
  if (node.hasFailed) yield await appFailure(node, hasStarted)
}

function describePass(probe: Probe): string {
  if (probe.tag === 'alive') return `kept running for ${probe.aliveMs / SECOND} s`
  if (probe.tag === 'command') return `${probe.run.join(' ')} passed`
  if (probe.tag === 'tcp') return `${probe.listen} accepts connections`
  return `GET ${probe.path} answered ${probe.expect}`
}

async function tryReadings({ deployer, slot }: ScratchNode): Promise<readonly TriedCheck[]> {
  const readings = await deployer.traffic.readNow(slot)
  return readings?.map(readingResult) ?? [checkResult('metrics', false, 'the app is not running')]
}

function readingResult({ metric, value, failure }: ScrapeResult): TriedCheck {
  const check = `metric ${metric.name}`
  if (failure !== null) {
    const hint =
      failure.isMissing && 'counter' in metric && metric.per === null ? lateCounterHint : ''
    return checkResult(check, false, `${failure.cause}${hint}`, failure.output)
  }
  const unit = 'counter' in metric && metric.per === null ? ' per second' : ''
  const shown = value === null ? 'found, but idle' : `${Number(value.toPrecision(12))}${unit}`
  return {
    ...checkResult(check, true, `${shown} (${describeUse(metric)})${progressHint(metric)}`),
    value
  }
}

function describeUse({ bad, progress }: ScrapeResult['metric']): string {
  if (bad === undefined) return 'without "bad", compared only if a plan names it'
  return `bad: ${bad}${progress === undefined ? '' : `, progress: ${progress}`}`
}

function progressHint(metric: ScrapeResult['metric']): string {
  const mayRise = metric.bad === 'down' && ('gauge' in metric || metric.per === null)
  if (!mayRise || metric.progress !== undefined) return ''
  return '; set "progress": true if it must keep rising, or else false, so that nodes need not guess'
}

async function tryVerify(
  { deployer, release }: ScratchNode,
  signal: AbortSignal
): Promise<TriedCheck> {
  const result = await deployer.folders.verifyCommand.run(release, release, signal)
  if (result?.failure === null) return checkResult('verify.run', true, 'passed')
  const output = deployer.failures.all.findLast(({ source }) => source === 'hook')?.output
  return checkResult('verify.run', false, result?.failure ?? wasDisturbed, output)
}

const wasDisturbed = 'has no result, because the app stopped serving'

async function tryPeerTest(
  { deployer, release }: ScratchNode,
  signal: AbortSignal
): Promise<readonly TriedCheck[]> {
  const { peerCommands } = deployer.folders
  const printed = await peerCommands.address(release, signal)
  if (printed?.failure !== null)
    return [
      checkResult('verify.peer.address', false, printed?.failure ?? wasDisturbed, printed?.output)
    ]
  const tested = await peerCommands.test(release, printed.address, signal)
  const text = tested === null ? wasDisturbed : (tested.failure ?? 'passed against the app itself')
  return [
    checkResult('verify.peer.address', true, printed.address.replaceAll('\n', ' ')),
    checkResult('verify.peer.run', tested?.failure === null, text, tested?.output)
  ]
}

async function appFailure({ deployer }: ScratchNode, hasStarted: boolean): Promise<TriedCheck> {
  await deployer.failures.settled()
  const failure = deployer.failures.all.findLast(({ source }) => source !== 'hook' || !hasStarted)
  if (failure === undefined) return checkResult('start', false, 'the app could not be installed')
  const { probe, output, fault } = failure
  const cause = messageWithErrno(failure)
  const text = hasStarted ? `after passing its probe, the app failed: ${cause}` : cause
  return {
    check: probe === null ? 'start' : 'probe',
    ok: false,
    text,
    probe,
    output,
    ...(fault && { fault })
  }
}
