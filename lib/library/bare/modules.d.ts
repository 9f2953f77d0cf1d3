// The package's own declarations need the browser's types, so its files are named directly.
declare module 'brotli-dec-wasm/pkg/brotli_dec_wasm.js' {
  export const BrotliStreamResultCode: { readonly ResultSuccess: number }
  export function initSync(source: { readonly module: Uint8Array }): void
  export class DecompressStream {
    decompress(
      input: Uint8Array,
      outputBytesMax: number
    ): { buf: Uint8Array; code: number; input_offset: number; free(): void }
    free(): void
  }
}

declare module 'brotli-dec-wasm/pkg/brotli_dec_wasm_bg.wasm' {
  /** The bundle contains the file. */
  const bytes: Uint8Array
  export default bytes
}
