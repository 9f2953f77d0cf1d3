/** Messages from a patch process. It receives one `WindowJob`. */
import type { WindowStreams } from '../../core/artifact/patch/encode-window.ts'

export type PatchProcessMessage =
  | { readonly tag: 'ready' }
  | { readonly tag: 'progress'; readonly share: number }
  | { readonly tag: 'made'; readonly streams: WindowStreams }
  | { readonly tag: 'failed'; readonly code: string; readonly message: string }
