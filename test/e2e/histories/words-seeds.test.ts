/** The seeds of `npm run suite -- outages --words` that have found untrue words. */
import test from 'brittle'
import {
  drawIncidentWords,
  drawWordsHistory,
  playWords
} from '../../support/histories/words/words-history.ts'

const slow = { timeout: 600_000 }

const seeds = [
  [971, 'an outage that began under a release keeps its rollback from starting'],
  [186, 'the rollout is about to halt, so no hint may name `apply`'],
  [657, "an operator's rollback is undone"],
  [91, 'requests had failed before a long outage of the probe'],
  [437, "a route fails from the first request after the signers' rollback"],
  [440, 'an outage ends after another release has replaced the analysed one'],
  [458, 'a worker has left its crash loop'],
  [475, 'a node is rolling back from a slow release that was aborted'],
  [708, 'the web process is still watched for a further crash'],
  [722, 'a worker has left a slow crash loop'],
  [818, "a worker never passes its probe after an operator's rollback"],
  [867, 'a failed rollback has just recovered'],
  [941, "the publisher is told of errors on the signers' rollback"],
  [976, 'a worker has crashed on a release and on its rollback, and runs again'],
  [476, 'a node that has rolled back in an outage holds the rollout'],
  [620, 'every node of an open network waits for its retry'],
  [663, 'the only node has failed, and its operator holds it back'],
  [812, 'a node whose rollback has failed holds the rollout'],
  [856, 'one node has failed, and the other has a full disk'],
  [943, 'the only node is held back after its processes have failed']
] as const

for (const [seed, situation] of seeds) {
  test(`the words are true when ${situation}`, slow, async (t) => {
    t.is((await playWords(drawIncidentWords(seed))).violation, null)
  })
}

const datedSeeds = [
  [30, 'a wrong secret is being undone on a canary that has rolled back'],
  [65, 'a migration breaks the old version soon after the first variables were set'],
  [92, 'a node keeps a rollback despite a finding, and the outage is over'],
  [139, 'a wrong secret has just been undone'],
  [185, 'an outage begins ten minutes after the first variables were set'],
  [205, 'the nodes leave a harmful rollback, after a harmless change of variables'],
  [242, 'a release that has failed is resumed, and then paused'],
  [256, 'error output has ended with an outage'],
  [261, 'a release with a finding is paused'],
  [330, 'a rollback meets an outage long after the first variables were set'],
  [337, 'the only member starts a rollback that it could not run in an outage'],
  [346, 'a node tries a release again just after a boot'],
  [441, 'a node with a full disk has a finding'],
  [631, 'a follower sees a pause during the last step'],
  [714, 'the reader has already widened a release to every node'],
  [849, 'an outage ends just after an operator has rolled back'],
  [997, 'an outage has ended for requests, and a worker still crashes']
] as const

for (const [seed, situation] of datedSeeds) {
  test(`the remedy is right when ${situation}`, slow, async (t) => {
    t.is((await playWords(drawWordsHistory(seed))).violation, null)
  })
}

test("an operator's rollback that gets stuck is no failure of the release", slow, async (t) => {
  const { violation, trace } = await playWords(drawIncidentWords(1296), { logsScreens: true })
  const text = trace.join('\n')
  t.is(violation, null)
  t.ok(text.includes('completed: 1 rejected it'))
  t.ok(/server-\d +1\.0\.0 +rolled back .*an operator rolled it back/.test(text))
  t.absent(/it failed on|2\.0\.0 (?:has )?failed/.test(text))
})
