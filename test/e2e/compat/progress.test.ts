/** Released builds ignore the key `progress`, and exchange progress with this build. */
import test from 'brittle'
import { plainOtaJson } from '../../../lib/core/artifact/plain-ota-json.ts'
import { fromText } from '../../../lib/core/base/bytes.ts'
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { progressReplyFormat } from '../../../lib/core/records/frames/peer-test.ts'
import { compareProgress } from '../../../lib/core/rollout/analysis/declared/peer-progress.ts'
import { emptyCanary, recordWindow } from '../../../lib/core/rollout/analysis/driver.ts'
import { emptySample } from '../../../lib/core/rollout/analysis/sample.ts'
import { progressAnswer, progressReply } from '../../../lib/daemon/node/peers/progress-reply.ts'
import { load, released, releases } from './builds.ts'

/** They have readings, but not yet the key. */
const withReadings = releases.filter(({ name }) => name === 'be7a161' || name === '4ee948f')

const otaJson = (reading: object): Uint8Array =>
  fromText(
    JSON.stringify({
      ota: 1,
      name: 'chain',
      start: ['./chain'],
      listen: [{ name: 'api', default: '127.0.0.1:9000' }],
      state: { class: 'external' },
      metrics: {
        http: 'api:/metrics',
        read: { height: { gauge: 'height', bad: 'down', ...reading } }
      }
    })
  )

for (const release of withReadings) {
  test(
    `${release.name} reads a published file with "progress" as one without it`,
    { timeout: 10 * MINUTE },
    async (t) => {
      type Decoder = { decodeOtaJson: (bytes: Uint8Array) => unknown }
      const { decodeOtaJson } = await load<Decoder>(
        await released(release),
        'records/ota-json/decode'
      )
      for (const progress of [true, false]) {
        t.alike(decodeOtaJson(plainOtaJson(otaJson({ progress }))), decodeOtaJson(otaJson({})))
        await t.exception(() => decodeOtaJson(otaJson({ progress })), /unknown key "progress"/)
      }
    }
  )
}

test(
  '4ee948f and this build each see that the other has advanced',
  { timeout: 10 * MINUTE },
  async (t) => {
    const build = await released(releases.find(({ name }) => name === '4ee948f')!)
    type Replies = {
      progressAnswer: typeof progressAnswer
      progressReply: (...args: unknown[]) => ReturnType<typeof progressReply>
    }
    const old = await load<Replies>(build, 'daemon/node/peers/progress-reply')
    const oldComparison = await load<{ compareProgress: typeof compareProgress }>(
      build,
      'rollout/analysis/declared/peer-progress'
    )
    let canary = emptyCanary
    for (let minute = 0; minute < 60; minute++) {
      const sum = 2_000_990 + Math.floor(minute / 4)
      const metrics = new Map([['h', { count: 1, sum, sumOfSquares: sum ** 2 }]])
      const samples = new Map([['old', { ...emptySample, metrics }]])
      canary = recordWindow(canary, { durationMs: MINUTE, samples }, minute * MINUTE)
    }
    const declared = [{ name: 'h', bad: 'down', source: 'gauge', intervalMs: SECOND }] as const
    const node = { isControl: true, startMs: 0, nowMs: 59 * MINUTE }
    const [ofOld, ofNew] = [
      old.progressReply(declared, canary.movements, node),
      progressReply(declared, canary, node)
    ].map((reply) => progressReplyFormat.decode(progressReplyFormat.encode(reply!)))
    const pauseMs = 20 * MINUTE
    const own = {
      isGauge: true,
      pauseMs,
      wholePauseMs: pauseMs,
      ageMs: pauseMs,
      graceMs: 5 * MINUTE,
      spanMs: 2 * MINUTE,
      knownValue: 2_000_999
    }
    for (const replies of [
      [ofNew!, ofNew!, ofNew!],
      [ofOld!, ofNew!, ofNew!],
      [ofOld!, ofOld!, ofNew!],
      [ofOld!, ofOld!, ofOld!]
    ]) {
      t.is(compareProgress(replies.map(progressAnswer), 'h', own).value, 2_001_004)
      const far = compareProgress(replies.slice(0, 2).map(progressAnswer), 'h', {
        ...own,
        knownValue: 0
      })
      t.not(far.value, null, 'a node that is far behind still sees that they agree')
      const seen = oldComparison.compareProgress(replies.map(old.progressAnswer), 'h', own)
      t.alike([seen.areInStep, seen.haveAdvanced], [true, true])
      t.ok(seen.value === null || seen.value === 2_001_004, `${seen.value}`)
    }
  }
)
