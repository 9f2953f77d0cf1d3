/** The grounds on which a node may switch to another release. `spec/rollout.md` has the table. */

/** The sentence for each ground. The names are stored in the journal and appear in JSON output. */
const groundTexts = {
  'first-install': 'this node had no app',
  turn: "the rollout reached this node's turn",
  'broken-first': 'a stopped release left this node broken, so it goes first',
  evidence: "the blocked rollout needs this node's result",
  'second-attempt': 'the release has already been tried here',
  follower: 'the rollout reached the followers',
  completed: 'the rollout has completed',
  command: 'the operator ran apply --now',
  repair: "the release may repair this node's failing group",
  rollback: 'it is the previous version',
  return: 'the previous version could not start',
  restore: 'it is the release in service, in place of a stopped one'
} as const

export type Ground = keyof typeof groundTexts

export const grounds = Object.keys(groundTexts) as readonly Ground[]

/** A newer version may have stored a ground that this one does not know, which is shown by name. */
export function describeGround(name: string): string {
  return Object.hasOwn(groundTexts, name) ? groundTexts[name as Ground] : name
}
