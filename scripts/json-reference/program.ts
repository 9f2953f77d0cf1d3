/** Opens source files in the TypeScript compiler, for scripts and tests that read their types. */
import { resolve } from 'node:path'
import type { Node } from 'typescript/ast'
import { API, type Project } from 'typescript/sync'

/** Calls `read` with `files` and what they import, under the repository's compiler options. */
export function withProject<T>(files: readonly string[], read: (project: Project) => T): T {
  const api = new API({ cwd: process.cwd() })
  try {
    const { options, fileNames } = api.parseConfigFile(resolve('tsconfig.json'))
    const declarations = fileNames.filter((name) => name.endsWith('.d.ts'))
    const roots = [...files.map((file) => resolve(file)), ...declarations]
    return read(api.createProgram(roots, options).getProject())
  } finally {
    api.close()
  }
}

/** A node and all nodes below it, in the order of the source. */
export function descendants(root: Node): readonly Node[] {
  const nodes: Node[] = []
  const visit = (node: Node): void => {
    nodes.push(node)
    node.forEachChild(visit)
  }
  visit(root)
  return nodes
}
