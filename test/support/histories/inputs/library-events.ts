/** What a program that embeds the library can do, with or without an invite. */
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import { SECOND } from '../../../../lib/core/base/units.ts'
import type { Published } from '../published.ts'
import type { InputEvent, Occasion } from './event.ts'
import type { LibraryUser } from './library-user.ts'
import { sideChannels } from './side-channels.ts'

interface Subject {
  readonly user: LibraryUser
  readonly newest: Published
}

async function reopen({ world, user }: Occasion & Subject, change: () => unknown): Promise<void> {
  await world.takeDown(user)
  change()
  await world.network.run(SECOND)
  await user.boot()
}

export const libraryEvents: Readonly<Record<string, InputEvent<Subject>>> = {
  'program suspends': { play: async ({ world, user }) => world.cutOff(user) },
  'program closes': {
    play: async ({ world, user, step }) => await world.keepDown(user, step.undoMs ?? SECOND)
  },
  'program puts its turn off': {
    async play({ user }) {
      user.isDeclining = true
      user.wishes.obstacles.add('declining')
      return () => {
        user.wishes.obstacles.delete('declining')
        user.accept()
      }
    }
  },
  'program records a metric': {
    play: async (occasion) => await reopen(occasion, () => (occasion.user.measures = true))
  },
  'program goes back': { play: async ({ user }) => user.goBack() },
  'program reports a failure': {
    async play({ user, world, oneOf }) {
      const release = world.checker.find(user.runs)
      if (release !== undefined && user.previous !== null)
        user.fail(release, oneOf(['crash', 'health', 'migration'] as const))
    }
  },
  'program votes': {
    async play({ user, world, newest, oneOf }) {
      const choice = oneOf(['yes', 'yes', 'no'] as const)
      try {
        await user.node!.vote(newest.name, choice, '')
        world.onVote(user, newest, choice)
      } catch (error) {
        if (!isOtaError(error)) throw error
      }
    }
  },
  'program changes its channel': {
    mayStand: true,
    async play(occasion) {
      const { wishes } = occasion.user
      const channel = occasion.oneOf(Object.keys(sideChannels))
      await reopen(occasion, () => (wishes.settings = { channel }))
      return async () => await reopen(occasion, () => (wishes.settings = {}))
    }
  },
  'program changes its platform': {
    async play(occasion) {
      const { user } = occasion
      const set = (platform: string, change: 'add' | 'delete') =>
        reopen(occasion, () => {
          user.platform = platform
          user.wishes.obstacles[change]('platform')
        })
      await set('darwin-arm64', 'add')
      return async () => await set('linux-x64', 'delete')
    }
  },
  'program is installed': {
    async play({ world, step, oneOf }) {
      // It ships with the first release, or with none.
      await world.addLibraryUser(step.on, oneOf([world.checker.releases[0], undefined]))
    }
  }
}
