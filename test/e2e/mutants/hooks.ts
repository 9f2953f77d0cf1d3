/** Plants a mutant while the product is loaded, with a module hook. */
import { registerHooks } from 'node:module'
import type { Mutant } from './mutant.ts'
import { applyEdit } from './mutants.ts'

/** Applies the edits to the modules that load from now on. No file is changed. */
export function plant(planted: Mutant['edits']): void {
  registerHooks({
    load(url, context, next) {
      const loaded = next(url, context)
      const edits = planted.filter(
        ([file]) => url === new URL(`../../../lib/${file}`, import.meta.url).href
      )
      if (edits.length === 0) return loaded
      const source = Buffer.from(loaded.source as Uint8Array).toString()
      return { ...loaded, source: edits.reduce(applyEdit, source) }
    }
  })
}
