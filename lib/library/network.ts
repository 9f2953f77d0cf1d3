/** The parts of the library that go online. `scripts/bundle-library.ts` makes them one file. */
// oxlint-disable-next-line import/no-unassigned-import
import '../host/system/check-addons.ts'

export { subscribe } from './subscribe/subscribe.ts'
export { Session } from './updater/session.ts'
