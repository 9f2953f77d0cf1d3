/** Import this before any package, so that an unsuitable runtime or bundle gets a clear error. */
import { loadLockAddon } from './addons.ts'

loadLockAddon()
