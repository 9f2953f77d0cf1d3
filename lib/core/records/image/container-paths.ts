/** Where a container finds the node's files, and where the node keeps its volumes. */

/** Paths inside a container. */
export const containerPaths = {
  /** Read-only; holds the next four. */
  node: '/upswell',
  state: '/upswell/state',
  config: '/upswell/config',
  params: '/upswell/params.json',
  eras: '/upswell/eras',
  tree: '/',
  tmp: '/tmp'
} as const

/** The folder of a state generation that holds volumes. Only root can enter it. */
export const volumesFolder = 'image-volumes'
